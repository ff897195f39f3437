/* The command export. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>
#include <unistd.h>

#include "ctl/io/byline.h"
#include "ctl/io/bookmark.h"
#include "ctl/command.h"
#include "ctl/io/draft.h"
#include "ctl/data/export_target.h"
#include "ctl/client/failover.h"
#include "ctl/io/progress.h"
#include "ctl/keys/slash_hint.h"

/* This many of the longest keys fit into the body of a request, even if each byte needs an escape. */
#define PAGE_KEYS_MOST 125
#define TTL_MS_LEAST 1000

struct exporting {
	const char *prefix;
	struct buf after;
	long long revision, keys, bytes;
	bool is_of_past; /* the user has chosen the revision */
	long long unknown_ttl_ms; /* of --unknown-ttl, if that is a time */
	struct draft draft;
	struct progress_bar bar;
};

static void resume_export(struct exporting *x)
{
	json_t *mark = bookmark_load("export");
	SCOPED_BUF prefix = { 0 };

	if (mark == NULL)
		return;
	doc_bytes(mark, "prefix", &prefix);
	if (strcmp(buf_text(&prefix), x->prefix) != 0 ||
	    (x->revision != 0 && x->revision != doc_number(mark, "revision")))
		quit(EXIT_USAGE, "%s belongs to the export of another prefix or revision",
		    option_text(OPT_RESUME));
	if (doc_is(mark, "live"))
		option_set(OPT_LIVE, "1", "--live");
	x->is_of_past |= doc_is(mark, "past");
	doc_bytes(mark, "after", &x->after);
	x->revision = doc_number(mark, "revision");
	x->keys = doc_number(mark, "export");
	x->bytes = doc_number(mark, "bytes");
	json_decref(mark);
}

/* Adds the keys that are left to an object, and returns it. */
static json_t *name_remainder(const struct exporting *x, json_t *object)
{
	doc_set_bytes(object, "prefix", bytes_text(x->prefix));
	if (x->after.size > 0)
		doc_set_bytes(object, "after", buf_bytes(&x->after));
	return object;
}

static void mark_export(struct exporting *x)
{
	if (option_given(OPT_RESUME))
		draft_sync(&x->draft);
	bookmark_save(
	    name_remainder(x, json_pack("{sIsIsIsbsb}", "export", x->keys, "bytes", x->bytes, "revision",
				  x->revision, "live", option_given(OPT_LIVE), "past", x->is_of_past)));
}

/* Takes the steps. The caller owns the answer. */
static json_t *read_as_of(long long revision, json_t *steps)
{
	struct query q = query_new("POST", "/v1/txn");
	struct verdict v;
	json_t *answer;

	q.repeat = REPEAT_FREELY;
	if (revision > 0)
		query_number(&q, "revision", revision);
	query_json(&q, json_pack("{so}", "then", steps));
	v = failover_try(&q);
	if (v.status == EXIT_COMPACTED && !v.foreign)
		remark("revision %lld is no longer retained; use --live to export without a fixed revision",
		    revision);
	verdict_require(&v);
	answer = json_incref(trip_json(v.trip));
	if (!doc_has(answer, "results"))
		quit(EXIT_FAILED, "the response has no results");
	verdict_free(&v);
	return answer;
}

/* A list has no content types, so its keys are read again. Its values have served to bound the size of this answer. */
static json_t *read_whole_records(long long revision, const json_t *page)
{
	json_t *steps = json_array(), *listed;

	for (size_t i = 0; (listed = doc_at(page, "keys", i)) != NULL; i++)
		json_array_append_new(
		    steps, json_pack("{s{sO*sO*}}", "get", "key", json_object_get(listed, "key"), "key64",
			       json_object_get(listed, "key64")));
	return read_as_of(revision, steps);
}

static bool unknown_ttl_is(const char *word)
{
	return option_given(OPT_UNKNOWN_TTL) && strcasecmp(option_text(OPT_UNKNOWN_TTL), word) == 0;
}

static void set_record_ttl(json_t *record, long long ms)
{
	json_object_set_new(record, "ttl", json_sprintf("%lldms", MAX(ms, TTL_MS_LEAST)));
}

/* Returns false if the record is left out. */
static bool settle_unknown_ttl(const struct exporting *x, json_t *record, const char *key)
{
	if (!option_given(OPT_UNKNOWN_TTL))
		quit(EXIT_FAILED,
		    "the key \"%s\" had a TTL at revision %lld, which is unknown because the key has changed "
		    "since; say "
		    "what to do with such keys: --unknown-ttl 24h, --unknown-ttl none or --unknown-ttl skip",
		    key, x->revision);
	if (x->unknown_ttl_ms > 0)
		set_record_ttl(record, x->unknown_ttl_ms);
	return !unknown_ttl_is("skip");
}

/*
 * Only the present has a time left. An export of the present takes that, even if the key has changed while it runs: a key that is gone
 * gets the least, and one that has become permanent gets none. Returns false if the record is left out.
 */
static bool add_remaining_ttl(const struct exporting *x, json_t *record)
{
	struct query q = query_new("GET", "/v1/kv/");
	SCOPED_BUF key = { 0 };
	const char *left, *tag;
	struct verdict v;
	bool is_kept = true;

	doc_bytes(record, "key", &key);
	percent_encode(&q.target, buf_bytes(&key));
	query_number(&q, "ttl", 1);
	v = failover_try(&q);
	if (v.status != EXIT_ABSENT)
		verdict_require(&v);
	left = trip_header(v.trip, "Holdfast-TTL");
	tag = trip_header(v.trip, "ETag");
	if (x->is_of_past && (*left == '\0' || strtoll(tag + strcspn(tag, "0123456789"), NULL, 10) !=
						   doc_number(record, "modify")))
		is_kept = settle_unknown_ttl(x, record, buf_text(&key));
	else if (*left != '\0' || v.status == EXIT_ABSENT)
		set_record_ttl(record, strtoll(left, NULL, 10));
	verdict_free(&v);
	return is_kept;
}

static void export_records(struct exporting *x, const json_t *page)
{
	json_t *answer = read_whole_records(x->revision, page), *record;
	SCOPED_BUF lines = { 0 };

	for (size_t i = 0; (record = doc_at(answer, "results", i)) != NULL; i++) {
		json_object_del(record, "revision");
		json_object_del(record, "found");
		byline_remove(record);
		if (json_object_del(record, "expires") == 0 && !add_remaining_ttl(x, record))
			continue;
		x->keys++;
		doc_put(record, &lines);
		buf_append_text(&lines, "\n");
	}
	output_text(x->draft.file, buf_bytes(&lines));
	draft_flush(&x->draft);
	x->bytes += (long long)lines.size;
	json_decref(answer);
}

/* Returns whether more pages follow. */
static bool export_page(struct exporting *x, bool first)
{
	bool shown = output_is_for_person(stderr) && !isatty(fileno(x->draft.file)), more;
	long long pinned = option_given(OPT_LIVE) ? 0 : x->revision;
	json_t *list =
	    name_remainder(x, json_pack("{sbsi}", "count", first && shown, "limit", PAGE_KEYS_MOST));
	json_t *answer = read_as_of(pinned, json_pack("[{so}]", "list", list));
	json_t *page = doc_at(answer, "results", 0);

	if (pinned == 0)
		x->revision = doc_number(answer, "revision");
	if (first && doc_is(page, "partial"))
		remark("your permissions cover only some of these keys");
	x->bar.total += (uint64_t)doc_number(page, "count");
	export_records(x, page);
	if (shown)
		progress_bar_show(&x->bar, (uint64_t)x->keys, (uint64_t)x->bytes);
	more = doc_bytes(page, "next", &x->after);
	json_decref(answer);
	return more;
}

int command_export(const struct call *call)
{
	const struct export_target target = export_target_choose(call->words);
	const char *path = target.path;
	struct exporting x = { .prefix = target.prefix, .revision = (long long)option_number(OPT_REVISION) };

	option_exclude(OPT_LIVE, OPT_REVISION);
	x.is_of_past = x.revision != 0;
	if (option_given(OPT_UNKNOWN_TTL) && !unknown_ttl_is("none") && !unknown_ttl_is("skip"))
		x.unknown_ttl_ms =
		    MAX(span_to_ms(argument_time(option_text(OPT_UNKNOWN_TTL), "--unknown-ttl")), 1);
	resume_export(&x);
	if (option_given(OPT_RESUME) && !draft_is_file(path))
		quit(EXIT_USAGE, "only an export to a regular FILE can be resumed");
	x.draft = draft_open(path, (uint64_t)x.bytes);
	x.draft.resumable = option_given(OPT_RESUME);
	for (bool first = true; export_page(&x, first); first = false)
		mark_export(&x);
	bookmark_remove();
	draft_publish(&x.draft);
	buf_free(&x.after);
	output_live("");
	if (x.keys == 0) {
		remark("no key begins with \"%s\"%s", x.prefix,
		    *x.prefix != '\0' ? "; for all keys: holdfastctl export '' FILE" : "");
		slash_hint_give_on_terminal(bytes_text(x.prefix));
	}
	if (target.guessed)
		remark("exported %lld keys to %s, revision %lld", x.keys, path, x.revision);
	if (x.draft.is_stdout || target.guessed)
		return EXIT_OK;
	return doc_report(json_pack("{sIsI}", "keys", x.keys, "revision", x.revision),
	    "exported %lld keys, revision %lld", x.keys, x.revision);
}
