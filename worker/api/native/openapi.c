#include <string.h>
#include <strings.h>

#include "worker/api/json/json_body.h"
#include "worker/api/native/native.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/openapi_source.h"

/*
 * GET /openapi.json. The tables of this listener say which operations there are, with their summaries, parameters and
 * headers. The source (openapi_source.h) describes them. Without a description a route is left out, and
 * tests/system/worker/api/openapi/openapi_test.py fails.
 *
 * jansson takes NULL for an empty object or array, so absent members of the source need no test.
 */

static bool is_native_route(const struct route *r)
{
	return r->dialects == 0;
}

/* --- parameters --- */

static bool lists_parameter(json_t *parameters, const char *name, const char *place)
{
	for (size_t i = 0; i < json_array_size(parameters); i++) {
		const char *its_name = "", *its_place = "";

		json_unpack(json_array_get(parameters, i), "{s?s, s?s}", "name", &its_name, "in", &its_place);
		if (strcmp(its_name, name) == 0 && strcmp(its_place, place) == 0)
			return true;
	}
	return false;
}

/* Appends the parameters or headers of a route's row, unless the operation has described them itself. */
static void add_honoured(
    json_t *parameters, uint64_t bits, const char *(*name_of)(size_t n), const char *place, json_t *source)
{
	for (size_t n = 0; name_of(n) != NULL; n++) {
		json_t *parameter;

		if ((bits & UINT64_C(1) << n) == 0 || lists_parameter(parameters, name_of(n), place))
			continue;
		parameter = json_pack("{s:s, s:s}", "name", name_of(n), "in", place);
		json_object_update(
		    parameter, json_object_get(json_object_get(source, "x-parameters"), name_of(n)));
		json_array_append_new(parameters, parameter);
	}
}

/* --- responses --- */

static json_t *new_error_response(json_t *given, json_t *source)
{
	json_t *response = json_deep_copy(json_object_get(source, "x-native-error"));

	json_object_update_recursive(response, given);
	return response;
}

static void add_header_reference(json_t *response, const char *name)
{
	json_t *addition =
	    json_pack("{s:{s:{s:s+}}}", "headers", name, "$ref", "#/components/headers/", name);

	json_object_update_recursive(response, addition);
	json_decref(addition);
}

/* The server adds the first header. The others are those of native_headers(). */
static void add_usual_headers(json_t *response, const struct route *r)
{
	add_header_reference(response, "Holdfast-Cluster");
	if (!is_native_route(r))
		return;
	add_header_reference(response, "Holdfast-Revision");
	if ((r->parameters & PARAMETER_LEVEL) != 0)
		add_header_reference(response, "Holdfast-Age");
	if ((r->headers & HEADER_IDEMPOTENCY_KEY) != 0)
		add_header_reference(response, "Holdfast-Replayed");
}

static void complete_responses(json_t *responses, const struct route *r, json_t *source)
{
	json_t *by_header = json_object_get(source, "x-errors-by-header"), *response;
	const char *status;

	json_object_foreach(responses, status, response)
	{
		if (json_object_get(response, "$ref") != NULL)
			continue;
		if (is_native_route(r) && status[0] >= '4') {
			response = new_error_response(response, source);
			json_object_set_new(responses, status, response);
		}
		add_usual_headers(response, r);
	}
	for (size_t n = 0; is_native_route(r) && header_name(n) != NULL; n++)
		if ((r->headers & 1U << n) != 0)
			json_object_update_missing(responses, json_object_get(by_header, header_name(n)));
}

/* --- operations --- */

static json_t *new_described_operation(const struct route *r, json_t *path, json_t *given, json_t *source)
{
	json_t *shared =
	    json_object_get(source, is_native_route(r) ? "x-native-operation" : "x-dialect-operation");
	json_t *operation = json_pack("{s:s}", "summary", r->says), *parameters = json_array();
	json_t *responses = json_object_get(given, "responses");

	json_array_extend(parameters, json_object_get(path, "parameters"));
	json_array_extend(parameters, json_object_get(given, "parameters"));
	add_honoured(parameters, r->parameters, parameter_name, "query", source);
	add_honoured(parameters, r->headers, header_name, "header", source);
	json_array_extend(parameters, json_object_get(shared, "parameters"));
	complete_responses(responses, r, source);
	json_object_update_missing(responses, json_object_get(shared, "responses"));
	json_object_update(operation, given);
	json_object_set_new(operation, "parameters", parameters);
	return operation;
}

/* Does a template such as /v1/leases/{id}/renew stand for this pattern? */
static bool is_template_of(const char *template, const char *pattern)
{
	size_t before = strcspn(template, "{");
	const char *end = strchr(template, '}');

	if (end == NULL)
		return strcmp(template, pattern) == 0;
	return strncmp(template, pattern, before) == 0 && pattern[before] == '*' &&
	       strcmp(end + 1, pattern + before + 1) == 0;
}

/* Returns the operations of one path of the source that belong to this route. OpenAPI has no word for any method, so the
 * source chooses one. */
static json_t *new_path_item(const struct route *r, json_t *path, json_t *source)
{
	json_t *item = json_object(), *given;
	const char *method;

	json_object_foreach(path, method, given)
	{
		if (json_is_object(given) &&
		    (r->method == METHOD_ANY || strcasecmp(method, method_name(r->method)) == 0))
			json_object_set_new(item, method, new_described_operation(r, path, given, source));
	}
	return item;
}

static void add_described_route(json_t *paths, const struct route *r, json_t *source)
{
	json_t *described = json_object_get(source, "paths"), *path;
	const char *template;

	json_object_foreach(described, template, path)
	{
		if (is_template_of(template, r->pattern)) {
			json_t *addition = json_pack("{s:o}", template, new_path_item(r, path, source));

			json_object_update_recursive(paths, addition);
			json_decref(addition);
		}
	}
}

/* --- the document --- */

static json_t *new_error_codes(void)
{
	json_t *codes = json_array();

	for (enum err e = ERR_OK; e < ERR_COUNT; e++)
		if (err_retry(e) != RETRY_NONE || e == ERR_INTERNAL)
			json_array_append_new(codes, json_string(err_name(e)));
	return codes;
}

static void complete_components(json_t *source)
{
	json_t *errors = json_object_get(source, "x-native-errors"), *responses = NULL, *code = NULL, *given;
	const char *name;

	json_unpack(source, "{s:{s:o, s:{s:{s:{s:o}}}}}", "components", "responses", &responses, "schemas",
	    "ErrorAnswer", "properties", "code", &code);
	json_object_set_new(code, "x-extensible-enum", new_error_codes());
	json_object_foreach(errors, name, given)
	{
		json_object_set_new(responses, name, new_error_response(given, source));
	}
}

static json_t *new_openapi_document(const struct about *about)
{
	static const char *const published[] = { "info", "servers", "security", "tags", "paths",
		"components" };
	json_t *source = openapi_source_load(), *document = json_pack("{s:s}", "openapi", "3.0.3");
	json_t *paths = json_object();

	for (const struct dialect *const *d = about->dialects; *d != NULL; d++)
		for (const struct route *r = (*d)->routes; r->pattern != NULL; r++)
			if (is_native_route(r) || (r->dialects & about->spoken) != 0)
				add_described_route(paths, r, source);
	json_object_set_new(source, "paths", paths);
	json_object_set_new(json_object_get(source, "info"), "version", json_string(about->version));
	complete_components(source);
	for (size_t i = 0; i < countof(published); i++)
		json_object_set(document, published[i], json_object_get(source, published[i]));
	json_decref(source);
	return document;
}

/* Anybody may ask, and the document takes milliseconds to make. So it is kept until other dialects are switched on. */
void native_render_openapi(const struct answer *a, struct response *out)
{
	static struct buf text;
	static unsigned spoken;

	if (text.size == 0 || spoken != a->about->spoken) {
		spoken = a->about->spoken;
		buf_clear(&text);
		json_put(new_openapi_document(a->about), JSON_COMPACT, &text);
	}
	buf_append(&out->own, buf_bytes(&text));
	native_finish_json(a, 200, out);
}
