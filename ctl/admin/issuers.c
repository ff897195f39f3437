/* The commands for the issuers of JWTs. */
#include <unistd.h>

#include "ctl/client/failover.h"
#include "ctl/command.h"
#include "ctl/io/byline.h"
#include "ctl/io/confirm.h"
#include "ctl/io/grid.h"
#include "ctl/io/input.h"

#define FETCH_PAUSE_US 50000

static struct query query_issuer(const char *method, const char *name)
{
	struct query q = query_new(method, "/v1/issuers/");

	percent_encode(&q.target, bytes_text(name));
	return q;
}

int command_issuer_list(const struct call *call)
{
	struct query q = query_new("GET", "/v1/issuers");
	json_t *answer, *one;
	struct grid g;

	(void)call;
	output_require();
	answer = failover_ask(&q);
	if (option_wants_json())
		return doc_report(answer, "-");
	g = grid_new("NAME ISSUER AUDIENCE RULES KEYS PROBLEM");
	for (size_t i = 0; (one = doc_at(answer, "issuers", i)) != NULL; i++) {
		const json_t *fetch = json_object_get(one, "fetch");

		grid_add_text(&g, doc_text(one, "name"));
		grid_add_text(&g, doc_text(one, "issuer"));
		grid_add_text(&g, doc_text(one, "audience"));
		grid_add(&g, COLOUR_NONE, "%zu", json_array_size(json_object_get(one, "rules")));
		grid_add(&g, COLOUR_NONE, "%lld", doc_number(fetch, "keys"));
		if (doc_has(fetch, "problem"))
			grid_add(&g, COLOUR_RED, "%s", doc_text(fetch, "problem"));
		else
			grid_add_text(&g, doc_is(fetch, "pending") ? "(fetching)" : "");
	}
	grid_finish(&g);
	json_decref(answer);
	return EXIT_OK;
}

int command_issuer_show(const struct call *call)
{
	struct query q = query_issuer("GET", call->words[0]);
	json_t *answer;

	output_require();
	answer = failover_ask(&q);
	if (option_wants_json())
		return doc_report(answer, "-");
	json_dumpf(answer, stdout, JSON_INDENT(2) | JSON_ENSURE_ASCII);
	putchar('\n');
	json_decref(answer);
	return EXIT_OK;
}

static json_t *read_issuer_file(const char *path)
{
	const char *name = path_is_standard(path) ? "the input" : path;
	struct buf why = { 0 };
	json_t *issuer = input_json(path, &why);

	if (issuer == NULL)
		quit(EXIT_USAGE, "%s: %s", name, buf_text(&why));
	if (!json_is_object(issuer))
		quit(EXIT_USAGE, "%s must hold one JSON object, as issuer show prints it", name);
	return issuer;
}

/* Takes the issuer, and returns its latest state. The change is made, so no failure counts here. */
static json_t *await_fetch(const char *name, json_t *issuer)
{
	const struct instant deadline = instant_add(clock_now(), option_span(OPT_TIMEOUT));
	bool waits = true;

	while (waits) {
		struct query q = query_issuer("GET", name);
		struct verdict v;

		usleep(FETCH_PAUSE_US);
		if ((v = failover_try(&q)).status == EXIT_OK) {
			json_decref(issuer);
			issuer = json_incref(trip_json(v.trip));
		}
		waits = v.status == EXIT_OK && doc_is(json_object_get(issuer, "fetch"), "pending") &&
			!instant_passed(deadline, clock_now());
		verdict_free(&v);
	}
	return issuer;
}

/* A CA from --issuer-ca is in no file, so it is easily forgotten. That would lock out everybody who signs in there. */
static void keep_issuer_ca(const char *name, json_t *issuer)
{
	struct query q = query_issuer("GET", name);
	struct verdict v = failover_try(&q);
	const json_t *old = v.status == EXIT_OK ? trip_json(v.trip) : NULL;

	if (doc_has(old, "ca") && !doc_has(issuer, "keys") &&
	    strcmp(doc_text(old, "issuer"), doc_text(issuer, "issuer")) == 0) {
		json_object_set(issuer, "ca", json_object_get(old, "ca"));
		remark("the issuer keeps its private CA; to remove that, set \"ca\": null");
	}
	verdict_free(&v);
}

int command_issuer_set(const struct call *call)
{
	const char *name = call->words[0];
	json_t *issuer = read_issuer_file(call->words[1]);
	struct query q = query_issuer("PUT", name);
	const json_t *fetch;

	if (option_given(OPT_ISSUER_CA))
		json_object_set_new(issuer, "ca", input_authorities(option_text(OPT_ISSUER_CA)));
	else if (json_object_get(issuer, "ca") == NULL)
		keep_issuer_ca(name, issuer);
	else if (!doc_has(issuer, "ca"))
		json_object_del(issuer, "ca");
	query_json(&q, issuer);
	issuer = await_fetch(name, failover_ask(&q));
	fetch = json_object_get(issuer, "fetch");
	if (doc_is(fetch, "pending"))
		remark("warning: the node is still fetching the keys; see: holdfastctl issuer list");
	else if (doc_has(fetch, "problem"))
		remark("warning: the node reports a problem: %s", doc_text(fetch, "problem"));
	return doc_report(issuer, "the issuer %s is set, and has %lld key%s", name, doc_number(fetch, "keys"),
	    doc_number(fetch, "keys") == 1 ? "" : "s");
}

int command_issuer_delete(const struct call *call)
{
	struct query q = query_issuer("DELETE", call->words[0]);
	json_t *answer;

	confirm_ask("Delete the issuer %s, and refuse all its tokens?", call->words[0]);
	answer = failover_ask(&q);
	return doc_report(answer, "deleted %lld", doc_number(answer, "deleted"));
}

static void print_bearer(const json_t *answer)
{
	SCOPED_BUF person = { 0 };

	byline_name_author(answer, &person);
	output_fact("principal", doc_text(answer, "principal"));
	if (doc_has(answer, "by_issuer"))
		printf("%-*s %s\n%-*s rules[%lld]\n", OUTPUT_LABEL_COLUMNS, "person", buf_text(&person),
		    OUTPUT_LABEL_COLUMNS, "rule", doc_number(answer, "rule"));
	output_fact("expires", doc_has(answer, "expires") ? doc_text(answer, "expires") : "never");
}

int command_issuer_whois(const struct call *call)
{
	struct query q = query_new("POST", "/v1/whois");
	SCOPED_BUF raw = { 0 }, token = { 0 }, why = { 0 };
	json_t *answer;
	bool accepted;

	/* The message about a missing file would repeat the token. */
	if (call->words[0] != NULL && bytes_begins(bytes_text(call->words[0]), bytes_text("eyJ")) &&
	    access(call->words[0], F_OK) == -1)
		quit(EXIT_USAGE, "give the JWT in a file or on standard input, because ps shows arguments");
	input_read(call->words[0], INPUT_BYTES_MOST, &raw);
	if (!encoding_read_word(buf_bytes(&raw), &token, &why))
		quit(EXIT_USAGE, "the input must hold the JWT as one word: %s", buf_text(&why));
	q.repeat = REPEAT_FREELY;
	query_json(&q, json_pack("{ss}", "token", buf_text(&token)));
	answer = failover_ask(&q);
	if (!(accepted = doc_is(answer, "accepted")))
		remark("the token is refused: %s", doc_text(answer, "reason"));
	if (option_wants_json())
		doc_print(stdout, answer);
	else if (accepted)
		print_bearer(answer);
	json_decref(answer);
	return accepted ? EXIT_OK : EXIT_DENIED;
}
