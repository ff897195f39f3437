/*
 * The vitals of other members come from the network, and go through all rules of the diagnosis on the consensus worker's loop.
 *
 * The findings are complete, bounded in number, and equally severe for all callers.
 */
#include <assert.h>

#include "common/diagnosis/diagnose.h"
#include "common/diagnosis/withhold.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/consensus/checkup/vitals.h"

#define MEMBERS 3
#define FINDINGS_MOST 1000
#define HEARD_MS 1800000000000

static const char own_vitals[] =
    "{\"time_ms\":1800000000000,\"status\":{\"node\":\"n1\",\"cluster\":\"c\",\"access\":true,"
    "\"leader\":{\"id\":\"n2\"},\"members\":["
    "{\"id\":\"n1\",\"peer\":\"a:1\",\"http\":\"a:2\",\"role\":\"voter\",\"connected\":true},"
    "{\"id\":\"n2\",\"peer\":\"b:1\",\"http\":\"b:2\",\"role\":\"voter\",\"connected\":true,\"leader\":true},"
    "{\"id\":\"n3\",\"peer\":\"c:1\",\"http\":\"c:2\",\"role\":\"voter\",\"connected\":true}]}}";

/* Reads them as an HTTP worker does. */
static void check_findings(const json_t *found)
{
	struct buf text = { 0 };
	json_t *read, *f;

	doc_put(found, &text);
	read = doc_parse(buf_bytes(&text));
	assert(json_equal(read, found));
	assert(json_array_size(read) <= FINDINGS_MOST);
	for (size_t i = 0; (f = json_array_get(read, i)) != NULL; i++) {
		assert(doc_has(f, "code") && doc_has(f, "text") && doc_has(f, "remedy"));
		assert(i == 0 || !finding_is_problem(f) || finding_is_problem(json_array_get(read, i - 1)));
	}
	json_decref(read);
	buf_free(&text);
}

/* The input is what both other members have sent. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *own = doc_parse(bytes_text(own_vitals)), *heard = doc_parse(bytes_of(data, size));
	struct evidence x = { .view = json_object_get(own, "status"), .count = MEMBERS };
	json_t *found = json_array(), *shown;

	for (size_t i = 0; i < MEMBERS; i++) {
		const json_t *member = doc_at(x.view, "members", i);

		x.patients[i] = (struct patient){ .name = doc_text(member, "id"),
			.member = member,
			.silence = FINDING_UNREPORTED,
			.silence_text = "is silent" };
		vitals_read(i == 0 ? own : heard, HEARD_MS, &x.patients[i]);
	}
	diagnose_all(&x, found);
	shown = withhold_findings(&x, found);
	check_findings(found);
	check_findings(shown);
	/* Every caller gets the same colour. */
	assert(strcmp(doc_text(json_array_get(found, 0), "severity"),
		   doc_text(json_array_get(shown, 0), "severity")) == 0);
	json_decref(shown);
	json_decref(found);
	json_decref(heard);
	json_decref(own);
	return 0;
}
