#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "worker/api/json/json_body.h"
#include "worker/api/native/native.h"

/* How /openapi.json follows the tables. tests/system/worker/api/openapi/openapi_test.py compares it with real answers. */

/* Each row differs from the real one, or has no description. */
static const struct route routes[] = {
	{ METHOD_GET, "/v1/kv", "Another summary.", .headers = HEADER_FENCE, .parameters = PARAMETER_TOKEN },
	{ METHOD_POST, "/v1/leases/*/renew", "Renew.", .parameters = 0 },
	{ METHOD_GET, "/v1/unknown", "Nothing describes this.", .parameters = 0 },
	{ METHOD_ANY, "/set", "Set.", .dialects = DIALECT_M2 },
	{ .pattern = NULL },
};

static json_t *new_document(unsigned spoken)
{
	static const struct dialect dialect = { .routes = routes };
	static const struct dialect *const dialects[] = { &dialect, NULL };
	struct about about = { .version = "1.0", .dialects = dialects, .spoken = spoken };
	struct note note = { 0 };
	struct response out = { 0 };
	json_t *document;

	native_render_openapi(&(struct answer){ .note = &note, .about = &about }, &out);
	document = json_loadb((const char *)out.body.data, out.body.size, 0, NULL);
	assert_non_null(document);
	response_free(&out);
	return document;
}

static void a_row_gives_its_operation_the_summary_the_parameters_and_the_headers(void **state)
{
	json_t *document = new_document(0);
	const char *summary = "", *names[4] = { "", "", "", "" };

	(void)state;
	assert_int_equal(
	    json_unpack(document, "{s:{s:{s:{s:s, s:[{s:s}, {s:s}, {s:s}, {s:s}!], s:{s:{}}}!}}}", "paths",
		"/v1/kv", "get", "summary", &summary, "parameters", "name", &names[0], "name", &names[1],
		"name", &names[2], "name", &names[3], "responses", "412"),
	    0);
	assert_string_equal(summary, "Another summary.");
	assert_string_equal(names[1], "token");
	assert_string_equal(names[2], "Holdfast-Fence");
	json_decref(document);
}

static void assert_paths(unsigned spoken, size_t count)
{
	json_t *document = new_document(spoken), *paths = json_object_get(document, "paths");

	assert_int_equal(json_object_size(paths), count);
	assert_non_null(json_object_get(paths, "/v1/leases/{id}/renew"));
	json_decref(document);
}

static void it_has_the_described_rows_of_the_dialects_that_are_on_now(void **state)
{
	(void)state;
	assert_paths(DIALECT_HRAFT, 2);
	assert_paths(DIALECT_M2, 3);
	assert_paths(0, 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_row_gives_its_operation_the_summary_the_parameters_and_the_headers),
		cmocka_unit_test(it_has_the_described_rows_of_the_dialects_that_are_on_now),
	};

	return cmocka_run_group_tests_name("openapi", tests, NULL, NULL);
}
