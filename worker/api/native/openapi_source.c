#include "worker/api/native/openapi_source.h"

#include <stdcountof.h>
#include <sysexits.h>

#include "common/report/log.h"

/* The Makefile writes a row for each file. */
static const struct openapi_part {
	const char *path, *text;
} openapi_parts[] = {
#include "build/openapi_parts.def"
};

static json_t *load_openapi_part(const struct openapi_part *part)
{
	json_error_t error;
	json_t *loaded = json_loads(part->text, JSON_REJECT_DUPLICATES, &error);

	if (loaded == NULL)
		fatalx(EX_SOFTWARE, "%s:%d: %s", part->path, error.line, error.text);
	return loaded;
}

/* The schema's own properties come last, and replace included ones. */
static void include_properties(json_t *schema, json_t *schemas)
{
	json_t *names = json_incref(json_object_get(schema, "x-include"));
	json_t *properties;

	if (names == NULL)
		return;
	json_object_del(schema, "x-include");
	properties = json_object();
	for (size_t i = 0; i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));
		json_t *included = json_object_get(schemas, name);

		if (included == NULL)
			fatalx(EX_SOFTWARE, "x-include names the unknown schema %s", name);
		include_properties(included, schemas);
		json_object_update(properties, json_object_get(included, "properties"));
	}
	json_object_update(properties, json_object_get(schema, "properties"));
	json_object_set_new(schema, "properties", properties);
	json_decref(names);
}

json_t *openapi_source_load(void)
{
	json_t *source = json_object(), *schemas, *schema;
	const char *name;
	void *next;

	for (size_t i = 0; i < countof(openapi_parts); i++) {
		json_t *part = load_openapi_part(&openapi_parts[i]);

		json_object_update_recursive(source, part);
		json_decref(part);
	}
	schemas = json_object_get(json_object_get(source, "components"), "schemas");
	json_object_foreach(schemas, name, schema)
	{
		include_properties(schema, schemas);
	}
	json_object_foreach_safe(schemas, next, name, schema)
	{
		if (name[0] == '_')
			json_object_del(schemas, name);
	}
	return source;
}
