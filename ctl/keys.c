#include <stdlib.h>
#include <string.h>

#include "ctl/command.h"
#include "ctl/failover.h"
#include "ctl/input.h"
#include "ctl/pages.h"
#include "ctl/prefix.h"

#define KEY_BYTES_MOST 4096

static struct buf take_key_argument(const char *word)
{
	struct buf key = { 0 };

	if (strcmp(word, "-") == 0)
		input_read(NULL, KEY_BYTES_MOST, &key);
	else
		buf_append_text(&key, word);
	if (key.size == 0 && !option_given(OPT_PREFIX))
		quit(EXIT_USAGE, "a key must not be empty");
	return key;
}

static void print_value_record(struct bytes key, struct trip *t)
{
	static const char *const numbers[][2] = { { "create", "Holdfast-Create-Revision" },
		{ "modify", "ETag" }, { "version", "Holdfast-Version" } };
	json_t *record = json_object();

	doc_set_bytes(record, "key", key);
	doc_set_bytes(record, "value", buf_bytes(&t->body));
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
		const char *text = trip_header(t, numbers[i][1]);

		json_object_set_new(
		    record, numbers[i][0], json_integer(strtoll(text + (*text == '"'), NULL, 10)));
	}
	doc_set_bytes(record, "content_type", bytes_text(trip_header(t, "Content-Type")));
	if (*trip_header(t, "Holdfast-Lease") != '\0')
		doc_set_bytes(record, "lease", bytes_text(trip_header(t, "Holdfast-Lease")));
	doc_print(stdout, record);
	json_decref(record);
}

int command_get(const struct call *call)
{
	struct buf key = take_key_argument(call->words[0]);
	struct query q = query_new("GET", "/v1/kv/");
	struct verdict v;

	percent_encode(&q.target, buf_bytes(&key));
	query_option(&q, OPT_LEVEL);
	query_option(&q, OPT_REVISION);
	v = failover_try(&q);
	verdict_require(&v);
	if (option_wants_json()) {
		print_value_record(buf_bytes(&key), v.trip);
	} else {
		struct bytes value = buf_bytes(&v.trip->body);

		output_text(stdout, value);
		if (output_is_terminal(stdout) && value.size > 0 && value.data[value.size - 1] != '\n')
			putchar('\n');
	}
	verdict_free(&v);
	buf_free(&key);
	return EXIT_OK;
}

static struct query begin_key_write(const char *method, const char *word)
{
	struct query q = query_new_keyed(method, "/v1/kv/");
	struct buf key = take_key_argument(word);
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
	buf_free(&key);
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
	return doc_report(answer, "revision %lld", doc_number(answer, "revision"));
}

int command_del(const struct call *call)
{
	json_t *answer;

	if (option_given(OPT_PREFIX)) {
		struct buf prefix = take_key_argument(call->words[0]);

		option_exclude(OPT_PREFIX, OPT_IF_REVISION);
		if (prefix.size == 0 && !option_given(OPT_ALL))
			quit(EXIT_USAGE,
			    "the empty prefix would delete every key; add --all if you mean that");
		answer = prefix_delete(buf_bytes(&prefix));
		buf_free(&prefix);
	} else {
		struct query q = begin_key_write("DELETE", call->words[0]);

		answer = failover_ask(&q);
	}
	return doc_report(answer, "deleted %lld, revision %lld", doc_number(answer, "deleted"),
	    doc_number(answer, "revision"));
}

static int print_key_count(struct query *q)
{
	json_t *answer;

	output_require();
	option_exclude(OPT_COUNT, OPT_AFTER);
	option_exclude(OPT_COUNT, OPT_LIMIT);
	query_option(q, OPT_COUNT);
	query_option(q, OPT_REVISION);
	query_number(q, "limit", 1);
	answer = failover_ask(q);
	json_object_del(answer, "keys");
	json_object_del(answer, "next");
	json_object_del(answer, "next64");
	return doc_report(answer, "%lld", doc_number(answer, "count"));
}

int command_list(const struct call *call)
{
	struct pages p = pages_new("/v1/kv", "keys");
	bool values = option_given(OPT_VALUES);

	if (call->words[0] != NULL)
		query_parameter(&p.first, "prefix", bytes_text(call->words[0]));
	query_number(&p.first, "keys", !values);
	query_option(&p.first, OPT_LEVEL);
	query_option(&p.first, OPT_REVERSE);
	if (option_given(OPT_COUNT))
		return print_key_count(&p.first);
	p.revision = (long long)option_number(OPT_REVISION);
	if (option_given(OPT_LIMIT))
		p.left = option_number(OPT_LIMIT);
	if (option_given(OPT_AFTER))
		buf_append_text(&p.after, option_text(OPT_AFTER));
	for (json_t *record; !ferror(stdout) && (record = pages_next(&p)) != NULL;) {
		if (option_wants_json()) {
			doc_print(stdout, record);
			continue;
		}
		doc_show_bytes(record, "key", values ? '\t' : '\n');
		if (values)
			doc_show_bytes(record, "value", '\n');
	}
	pages_free(&p);
	return EXIT_OK;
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
	struct query q = query_new_keyed("POST", "/v1/compact");
	json_t *answer;

	query_json(
	    &q, json_pack("{sI}", "revision", (json_int_t)argument_number(call->words[0], "REVISION")));
	answer = failover_ask(&q);
	return doc_report(answer, "the oldest revision is %lld", doc_number(answer, "oldest"));
}
