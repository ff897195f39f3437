#include <stdlib.h>
#include <string.h>

#include "ctl/io/byline.h"
#include "ctl/command.h"
#include "ctl/io/confirm.h"
#include "ctl/io/confirm.h"
#include "ctl/client/failover.h"
#include "ctl/io/input.h"
#include "ctl/keys/prefix.h"
#include "ctl/keys/slash_hint.h"

static bool looks_like_folder(const char *word)
{
	return *word != '\0' && word[strlen(word) - 1] == '/';
}

/* Adds what the headers tell to a record, and returns it. */
static json_t *describe_value(struct trip *t, json_t *record)
{
	static const char *const numbers[][2] = { { "create", "Holdfast-Create-Revision" },
		{ "modify", "ETag" }, { "version", "Holdfast-Version" } };
	SCOPED_BUF author = { 0 };

	for (size_t i = 0; i < countof(numbers); i++) {
		const char *text = trip_header(t, numbers[i][1]);

		json_object_set_new(
		    record, numbers[i][0], json_integer(strtoll(text + (*text == '"'), NULL, 10)));
	}
	doc_set_bytes(record, "content_type", bytes_text(trip_header(t, "Content-Type")));
	if (*trip_header(t, "Holdfast-Lease") != '\0')
		doc_set_bytes(record, "lease", bytes_text(trip_header(t, "Holdfast-Lease")));
	if (*trip_header(t, "Holdfast-Flags") != '\0')
		doc_set_bytes(record, "flags", bytes_text(trip_header(t, "Holdfast-Flags")));
	if (*trip_header(t, "Holdfast-Time") != '\0')
		doc_set_bytes(record, "time", bytes_text(trip_header(t, "Holdfast-Time")));
	if (text_percent_decode(bytes_text(trip_header(t, "Holdfast-By")), false, &author) && author.size > 0)
		doc_set_bytes(record, "by", buf_bytes(&author));
	buf_clear(&author);
	if (text_percent_decode(bytes_text(trip_header(t, "Holdfast-By-Issuer")), false, &author) &&
	    author.size > 0)
		doc_set_bytes(record, "by_issuer", buf_bytes(&author));
	return record;
}

static void print_value_record(struct bytes key, struct trip *t)
{
	json_t *record = json_object();

	doc_set_bytes(record, "key", key);
	doc_set_bytes(record, "value", buf_bytes(&t->body));
	doc_print(stdout, describe_value(t, record));
	json_decref(record);
}

/* On a terminal the last write is a message, so that the output is the value alone unless more was asked for. */
static void print_value(struct trip *t)
{
	const struct bytes value = buf_bytes(&t->body);
	json_t *record = describe_value(t, json_object());
	SCOPED_BUF written = { 0 }, author = { 0 };

	buf_printf(&written, "revision %lld, ", doc_number(record, "modify"));
	buf_append_text(&written, doc_has(record, "time") ? byline_time(record) : "time and author unknown");
	byline_name_author(record, &author);
	if (doc_has(record, "by") || doc_has(record, "by64"))
		buf_printf(&written, ", by %s", buf_text(&author));
	if (option_given(OPT_LONG))
		puts(buf_text(&written));
	output_text(stdout, value);
	if (output_is_terminal(stdout) && value.size > 0 && value.data[value.size - 1] != '\n')
		putchar('\n');
	if (byline_is_wanted() && !option_given(OPT_LONG)) {
		output_flush(stdout);
		fprintf(stderr, "holdfastctl: %s\n", buf_text(&written));
	}
	json_decref(record);
}

/* False also if the cluster does not tell. */
static bool has_keys_below(struct bytes key)
{
	struct query q = query_new("GET", "/v1/kv?keys=1&limit=1");
	struct verdict v;
	bool found;

	query_parameter(&q, "prefix", key);
	percent_encode(&q.target, bytes_text("/"));
	query_option(&q, OPT_LEVEL);
	query_option(&q, OPT_REVISION);
	v = failover_try(&q);
	found = v.status == EXIT_OK && doc_at(trip_json(v.trip), "keys", 0) != NULL;
	verdict_free(&v);
	return found;
}

int command_get(const struct call *call)
{
	SCOPED_BUF key = input_key(call->words[0]);
	struct query q = query_new("GET", "/v1/kv/");
	struct verdict v;

	percent_encode(&q.target, buf_bytes(&key));
	query_option(&q, OPT_LEVEL);
	query_option(&q, OPT_REVISION);
	v = failover_try(&q);
	if (v.status == EXIT_ABSENT && looks_like_folder(call->words[0]))
		remark("for the keys that begin with it, try: holdfastctl list --values PREFIX");
	else if (v.status == EXIT_ABSENT && output_is_for_person(stdout) && has_keys_below(buf_bytes(&key)))
		remark("that is a folder; for its keys, try: holdfastctl list --values %s/", buf_text(&key));
	verdict_require(&v);
	if (option_wants_json())
		print_value_record(buf_bytes(&key), v.trip);
	else
		print_value(v.trip);
	verdict_free(&v);
	return EXIT_OK;
}

static struct query begin_key_write(const char *method, const char *word)
{
	struct query q = query_new_keyed(method, "/v1/kv/");
	SCOPED_BUF key = input_key(word);
	char tag[32];

	percent_encode(&q.target, buf_bytes(&key));
	query_fence(&q);
	option_exclude(OPT_IF_REVISION, OPT_IF_ABSENT);
	if (option_given(OPT_IF_ABSENT))
		query_header(&q, "If-None-Match", "*");
	if (option_given(OPT_IF_REVISION)) {
		snprintf(tag, sizeof(tag), "\"%s\"", option_text(OPT_IF_REVISION));
		query_header(&q, "If-Match", tag);
	}
	return q;
}

int command_put(const struct call *call)
{
	struct query q;
	json_t *answer;

	if (strcmp(call->words[0], "-") == 0 && call->words[1] == NULL)
		quit(EXIT_USAGE, "standard input cannot be both key and value; import takes both as base64");
	q = begin_key_write("PUT", call->words[0]);
	query_option(&q, OPT_TTL);
	query_option(&q, OPT_LEASE);
	if (option_given(OPT_TYPE))
		query_header(&q, "Content-Type", option_text(OPT_TYPE));
	if (call->words[1] != NULL)
		buf_append_text(&q.body, call->words[1]);
	else
		input_read(NULL, INPUT_BYTES_MOST, &q.body);
	answer = failover_ask(&q);
	if (call->words[1] != NULL && strcmp(call->words[1], "-") == 0)
		remark("the value is now a dash; to store standard input, leave VALUE out: holdfastctl put "
		       "KEY <FILE");
	return doc_report(answer, "revision %lld", doc_number(answer, "revision"));
}

int command_del(const struct call *call)
{
	json_t *answer;

	if (option_given(OPT_PREFIX)) {
		struct buf prefix = input_key(call->words[0]);

		option_exclude(OPT_PREFIX, OPT_IF_REVISION);
		if (prefix.size == 0 && !option_given(OPT_ALL))
			quit(EXIT_USAGE,
			    "the empty prefix would delete every key; add --all if you mean that");
		answer = prefix_delete(buf_bytes(&prefix));
		if (doc_number(answer, "deleted") == 0)
			slash_hint_give_on_terminal(buf_bytes(&prefix));
		buf_free(&prefix);
		if (doc_number(answer, "deleted") > 0 && confirm_is_due())
			remark("holdfastctl revert --prefix can put them back");
	} else {
		struct query q = begin_key_write("DELETE", call->words[0]);

		answer = failover_ask(&q);
		if (doc_number(answer, "deleted") == 0 && looks_like_folder(call->words[0]))
			remark("there is no such key; for all keys that begin with it, add --prefix");
	}
	return doc_report(answer, "deleted %lld, revision %lld", doc_number(answer, "deleted"),
	    doc_number(answer, "revision"));
}

int command_txn(const struct call *call)
{
	struct query q = query_new_keyed("POST", "/v1/txn");
	json_t *answer;
	bool succeeded;

	query_fence(&q);
	input_read(call->words[0], INPUT_BYTES_MOST, &q.body);
	answer = failover_ask(&q);
	succeeded = doc_is(answer, "succeeded");
	doc_print(stdout, answer);
	json_decref(answer);
	return succeeded ? EXIT_OK : EXIT_CONDITION;
}

int command_compact(const struct call *call)
{
	struct query q = query_new_idempotent("POST", "/v1/compact");
	json_t *answer;

	query_json(
	    &q, json_pack("{sI}", "revision", (json_int_t)argument_number(call->words[0], "REVISION")));
	confirm_ask(
	    "Discard all revisions before %s? Nobody can read or restore them afterwards.", call->words[0]);
	answer = failover_ask(&q);
	return doc_report(answer, "the oldest revision is %lld", doc_number(answer, "oldest"));
}
