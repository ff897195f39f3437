/* The command compare. It reads both stores in key order, each at one revision. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/text/text.h"
#include "ctl/client/cluster.h"
#include "ctl/command.h"
#include "ctl/etcd/keyspace.h"
#include "ctl/io/output.h"
#include "ctl/client/pages.h"
#include "ctl/io/progress.h"

#define DIFFERENCES_SHOWN 10

struct comparison {
	struct pages pages;
	json_t *ours; /* Holdfast's next record; NULL after the last */
	struct buf key, value; /* of that record */
	uint64_t keys, bytes; /* that etcd has sent */
	json_t *differences;
	uint64_t most; /* of those */
	struct progress_bar bar;
};

static void advance_comparison(struct comparison *c)
{
	c->ours = pages_next(&c->pages);
	if (c->ours != NULL &&
	    (!doc_bytes(c->ours, "key", &c->key) || !doc_bytes(c->ours, "value", &c->value)))
		quit(EXIT_FAILED, "the node sent a record without a key or a value");
}

/* False if that was the last one that is wanted. */
static bool note_difference(struct comparison *c, struct bytes key, const char *difference)
{
	json_t *entry = json_object();

	doc_set_bytes(entry, "key", key);
	json_object_set_new(entry, "difference", json_string(difference));
	json_array_append_new(c->differences, entry);
	return json_array_size(c->differences) < c->most;
}

static void compare_field(struct buf *difference, const char *name, int64_t theirs, int64_t ours)
{
	if (theirs != ours)
		buf_printf(difference, "%s%s %" PRId64 " in etcd, %" PRId64 " in Holdfast",
		    difference->size > 0 ? "; " : "", name, theirs, ours);
}

static bool compare_records(struct comparison *c, const Etcd__KeyValue *theirs)
{
	SCOPED_BUF difference = { 0 };
	uint64_t lease = 0;

	if (!bytes_equal(bytes_of(theirs->value.data, theirs->value.len), buf_bytes(&c->value)))
		buf_printf(&difference, "another value: %zu bytes in etcd, %zu in Holdfast",
		    theirs->value.len, c->value.size);
	if (!option_given(OPT_VALUES_ONLY)) {
		text_signed_number(bytes_text(doc_text(c->ours, "lease")), &lease);
		compare_field(&difference, "create", theirs->create_revision, doc_number(c->ours, "create"));
		compare_field(&difference, "modify", theirs->mod_revision, doc_number(c->ours, "modify"));
		compare_field(&difference, "version", theirs->version, doc_number(c->ours, "version"));
		compare_field(&difference, "lease", theirs->lease, (int64_t)lease);
	}
	return difference.size == 0 || note_difference(c, buf_bytes(&c->key), buf_text(&difference));
}

/* Passes Holdfast's keys below this one, or with NULL all that are left. */
static bool pass_own_keys(struct comparison *c, const struct bytes *below)
{
	for (; c->ours != NULL && (below == NULL || bytes_compare(buf_bytes(&c->key), *below) < 0);
	    advance_comparison(c))
		if (!note_difference(c, buf_bytes(&c->key), "only in Holdfast"))
			return false;
	return true;
}

static bool on_compared_record(void *arg, const Etcd__KeyValue *theirs)
{
	struct bytes key = bytes_of(theirs->key.data, theirs->key.len);
	struct comparison *c = arg;

	c->bytes += key.size + theirs->value.len;
	progress_bar_show(&c->bar, ++c->keys, c->bytes);
	if (!pass_own_keys(c, &key))
		return false;
	if (c->ours == NULL || !bytes_equal(buf_bytes(&c->key), key))
		return note_difference(c, key, "only in etcd");
	if (!compare_records(c, theirs))
		return false;
	advance_comparison(c);
	return true;
}

/* Returns whether it has come to the end of both. */
static bool run_comparison(struct comparison *c, struct etcd_client *client, int64_t revision)
{
	struct key_scan scan = key_scan_begin(client, revision);
	enum key_scan_result result = SCAN_COMPACTED;

	advance_comparison(c);
	if (strtoull(cluster_id(), NULL, 16) == etcd_clients_cluster() && etcd_clients_cluster() != 0)
		quit(EXIT_USAGE, "--etcd names the Holdfast cluster itself; give the address of etcd");
	if (keyspace_count(client, revision, &c->bar.total))
		while ((result = key_scan_page(&scan, on_compared_record, c)) == SCAN_MORE)
			;
	key_scan_end(&scan);
	if (result == SCAN_COMPACTED)
		quit(EXIT_COMPACTED,
		    "etcd compacted revision %" PRId64
		    " during the comparison; stop its writers, or try again",
		    revision);
	return result == SCAN_DONE && pass_own_keys(c, NULL);
}

static void report_comparison(const struct comparison *c, int64_t revision, bool whole)
{
	size_t count = json_array_size(c->differences);
	json_t *report = json_pack("{sbsbsIsIsIsO}", "equal", count == 0, "complete", whole, "keys",
	    (json_int_t)c->bar.total, "etcd_revision", (json_int_t)revision, "revision",
	    (json_int_t)c->pages.revision, "differences", c->differences);
	SCOPED_BUF verdict = { 0 };

	output_live("");
	for (size_t i = 0; i < count && !option_wants_json(); i++) {
		doc_show_bytes(json_array_get(c->differences, i), "key", '\t');
		puts(doc_text(json_array_get(c->differences, i), "difference"));
	}
	if (count == 0)
		buf_printf(&verdict, "all %" PRIu64 " keys are equal", c->keys);
	else
		buf_printf(&verdict, "%s%zu %s", whole ? "" : "at least ", count,
		    count == 1 ? "key differs" : "keys differ");
	doc_report(report, "%s: etcd at revision %" PRId64 ", Holdfast at revision %lld", buf_text(&verdict),
	    revision, c->pages.revision);
}

int command_compare(const struct call *call)
{
	struct comparison c = { .pages = pages_new("/v1/kv", "keys"), .differences = json_array() };
	struct etcd_client *client = etcd_client_new();
	int64_t revision;
	bool equal;

	(void)call;
	if (!option_given(OPT_ETCD))
		quit(EXIT_USAGE, "usage: holdfastctl compare --etcd URL");
	if ((c.most = option_given(OPT_LIMIT) ? option_number(OPT_LIMIT) : DIFFERENCES_SHOWN) == 0)
		quit(EXIT_USAGE, "--limit must not be 0");
	output_require();
	etcd_clients_set_endpoints(option_text(OPT_ETCD));
	c.pages.revision = (long long)option_number(OPT_REVISION);
	revision = keyspace_revision(client);
	report_comparison(&c, revision, run_comparison(&c, client, revision));
	equal = json_array_size(c.differences) == 0;
	etcd_client_free(client);
	pages_free(&c.pages);
	buf_free(&c.key);
	buf_free(&c.value);
	json_decref(c.differences);
	return equal ? EXIT_OK : EXIT_CONDITION;
}
