/* The command revert: it shows a plan (revert_plan.h), asks, and carries the plan out. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/encoding.h"
#include "common/text.h"
#include "common/timestamp.h"
#include "ctl/command.h"
#include "ctl/confirm.h"
#include "ctl/failover.h"
#include "ctl/input.h"
#include "ctl/moment.h"
#include "ctl/progress.h"
#include "ctl/revert_hints.h"

#define SHOWN_KEYS_MOST 20 /* of each action */
#define SHOWN_VALUE_BYTES_MOST 32
#define CLOCK_SKEW_MS 60000

static const struct {
	const char *verb, *member;
} actions[REVERT_ACTIONS] = {
	[REVERT_RESTORE] = { "restore", "restored" },
	[REVERT_CHANGE] = { "change", "changed" },
	[REVERT_DELETE] = { "delete", "deleted" },
	[REVERT_SKIP] = { "skip", "skipped" },
};

struct reverting {
	struct revert_plan plan;
	FILE *preview;
	char *time; /* of the plan's revision; owned; NULL: not known */
	long long keys, done; /* that are to be written, and have been */
	long long transactions, revision;
	uint64_t bytes;
	struct progress_bar bar;
};

/* --- The revision --- */

static int64_t parse_target_time(const char *text)
{
	struct timespec now;
	int64_t now_ms, ms;

	timespec_get(&now, TIME_UTC);
	now_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
	if (!moment_parse(bytes_text(text), now_ms, &ms))
		quit(EXIT_USAGE,
		    "--to: \"%s\" is neither a revision nor a time like 10m, 14:30, \"yesterday 23:50\" or "
		    "2026-03-01T14:30:00Z",
		    text);
	if (ms > now_ms + CLOCK_SKEW_MS)
		quit(EXIT_USAGE, "--to: \"%s\" is in the future", text);
	return ms;
}

static void find_target(struct reverting *r, const char *text)
{
	struct query q = query_new("GET", "/v1/revision");
	struct buf time = { 0 };
	struct verdict v;
	uint64_t number;

	if (text_number(encoding_strip(bytes_text(text)), &number)) {
		if (number == 0 || number > INT64_MAX)
			quit(EXIT_USAGE, "--to: there is no revision %s", text);
		r->plan.to = (long long)number;
		query_number(&q, "revision", r->plan.to);
	} else {
		timestamp_put(&time, (uint64_t)parse_target_time(text));
		query_parameter(&q, "time", buf_bytes(&time));
	}
	v = failover_try(&q);
	if (v.status == EXIT_ABSENT && time.size > 0)
		quit(EXIT_FAILED, "that node's version knows no times of revisions; give --to a revision");
	if (v.status == EXIT_COMPACTED && !v.foreign)
		quit(EXIT_COMPACTED, "the past is kept only from revision %lld on%s%s",
		    doc_number(trip_json(v.trip), "floor"),
		    doc_has(trip_json(v.trip), "time") ? ", and the earliest time is " : "",
		    doc_text(trip_json(v.trip), "time"));
	/* A revision needs no time, so an earlier version will do. */
	if (time.size > 0 || (v.status != EXIT_ABSENT && v.status != EXIT_FAILED))
		verdict_require(&v);
	if (v.status == EXIT_OK && doc_number(trip_json(v.trip), "revision") < 1)
		quit(EXIT_FAILED, "the answer names no revision");
	if (v.status == EXIT_OK)
		r->plan.to = doc_number(trip_json(v.trip), "revision");
	if (v.status == EXIT_OK && doc_has(trip_json(v.trip), "time"))
		r->time = xstrdup(doc_text(trip_json(v.trip), "time"));
	verdict_free(&v);
	buf_free(&time);
}

/* --- The preview --- */

static void show_short_value(FILE *to, const json_t *record)
{
	struct buf value = { 0 };

	doc_bytes(record, "value", &value);
	if (value.size > SHOWN_VALUE_BYTES_MOST) {
		fprintf(to, "(%zu bytes)", value.size);
	} else {
		fputc('"', to);
		output_escaped(to, buf_bytes(&value));
		fputc('"', to);
	}
	buf_free(&value);
}

static void show_other_differences(FILE *to, const struct revert_change *c)
{
	if (strcmp(doc_text(c->was, "content_type"), doc_text(c->is, "content_type")) != 0)
		fputs(", another content type", to);
	if (strcmp(doc_text(c->was, "flags"), doc_text(c->is, "flags")) != 0)
		fputs(", other flags", to);
	if (!doc_has(c->was, "lease") && (doc_has(c->is, "lease") || doc_has(c->is, "expires")))
		fputs(", becomes permanent", to);
}

static void show_change_line(FILE *to, const struct revert_change *c)
{
	struct buf key = { 0 };

	doc_bytes(c->name, "key", &key);
	output_live("");
	fprintf(to, "%-8s ", actions[c->action].verb);
	output_escaped(to, buf_bytes(&key));
	buf_free(&key);
	fputs("  ", to);
	if (c->action == REVERT_CHANGE || c->action == REVERT_DELETE)
		show_short_value(to, c->is);
	if (c->action == REVERT_CHANGE)
		fputs(" -> ", to);
	if (c->action == REVERT_CHANGE || c->action == REVERT_RESTORE)
		show_short_value(to, c->was);
	if (c->action == REVERT_CHANGE)
		show_other_differences(to, c);
	if (c->action != REVERT_SKIP && doc_has(c->was != NULL ? c->was : c->is, "lease"))
		fputs(", with a lease", to);
	if (c->note != NULL && c->action != REVERT_SKIP)
		fputs(", ", to);
	if (c->note != NULL)
		output_escaped(to, bytes_text(c->note));
	fputc('\n', to);
}

static void show_change(void *arg, const struct revert_change *c)
{
	const struct reverting *r = arg;

	if (option_given(OPT_DRY_RUN) && option_wants_json()) {
		json_t *line = json_pack("{ss}", "action", actions[c->action].verb);

		json_object_update_new(line, json_deep_copy(c->name));
		doc_print(stdout, line);
		json_decref(line);
	} else if (option_given(OPT_DRY_RUN) || r->plan.keys[c->action] <= SHOWN_KEYS_MOST) {
		show_change_line(r->preview, c);
	}
}

static void sum_up_plan(const struct reverting *r)
{
	const struct revert_plan *p = &r->plan;
	long long hidden = 0;

	for (int a = 0; a < REVERT_ACTIONS && !option_given(OPT_DRY_RUN); a++)
		hidden += p->keys[a] > SHOWN_KEYS_MOST ? p->keys[a] - SHOWN_KEYS_MOST : 0;
	if (hidden > 0)
		fprintf(r->preview, "and %lld more; --dry-run lists all\n", hidden);
	output_flush(r->preview);
	if (r->keys > 0)
		remark("back to revision %lld%s%s: %lld to restore, %lld to change, %lld to delete", p->to,
		    r->time != NULL ? " of " : "", r->time != NULL ? r->time : "", p->keys[REVERT_RESTORE],
		    p->keys[REVERT_CHANGE], p->keys[REVERT_DELETE]);
	if (p->held > 0)
		remark("%lld skipped, because a running program holds them, perhaps as locks", p->held);
	if (p->keys[REVERT_SKIP] > p->held)
		remark("%lld skipped, because without their lease or time to live they would never end; "
		       "--detach puts them back as permanent keys",
		    p->keys[REVERT_SKIP] - p->held);
	if (p->transactions > 1)
		remark(
		    "this is too much for one transaction, and takes %lld; if it stops halfway, run it again "
		    "with --to %lld",
		    p->transactions, p->to);
}

/* --- Writing --- */

static void tell_where_revert_stops(const struct reverting *r, bool in_doubt)
{
	if (r->done > 0 || in_doubt)
		remark("%s%lld of %lld keys are reverted; for the rest, run it again with --to %lld",
		    in_doubt ? "at least " : "", r->done, r->keys, r->plan.to);
	else
		remark("nothing is reverted");
}

/* The answer of a transaction does not say which compare has failed. A nested one for each does. */
__attribute__((noreturn)) static void blame_changed_key(const struct reverting *r, const json_t *compares)
{
	struct query q = query_new("POST", "/v1/txn");
	json_t *steps = json_array(), *result;
	struct buf key = { 0 };
	struct verdict v;

	for (size_t i = 0; i < json_array_size(compares); i++)
		json_array_append_new(
		    steps, json_pack("{s{s[O]}}", "txn", "if", json_array_get(compares, i)));
	q.repeat = REPEAT_FREELY;
	query_json(&q, json_pack("{so}", "then", steps));
	v = failover_try(&q);
	for (size_t i = 0; key.size == 0 && (result = doc_at(trip_json(v.trip), "results", i)) != NULL; i++)
		if (!doc_is(result, "succeeded"))
			doc_bytes(json_array_get(compares, i), "key", &key);
	remark("%s has changed since the plan was made", key.size > 0 ? buf_text(&key) : "a key");
	tell_where_revert_stops(r, false);
	quit(EXIT_CONDITION, "another run would revert that change too");
}

static json_t *slice_array(const json_t *array, size_t first, size_t count)
{
	json_t *part = json_array();

	for (size_t i = first; i < first + count; i++)
		json_array_append(part, json_array_get(array, i));
	return part;
}

/* False: it is too large for this cluster, and has several keys. */
static bool write_part(struct reverting *r, const json_t *transaction, size_t first, size_t count)
{
	json_t *compares = slice_array(json_object_get(transaction, "if"), first, count);
	struct query q = query_new_keyed("POST", "/v1/txn");
	struct verdict v;
	bool fits;

	query_fence(&q);
	query_json(&q, json_pack("{sOso}", "if", compares, "then",
			   slice_array(json_object_get(transaction, "then"), first, count)));
	r->bytes += q.body.size;
	v = failover_try(&q);
	fits = v.status != EXIT_FAILED || v.trip->status != 413 || count == 1;
	if (fits && v.status != EXIT_OK) {
		verdict_explain(&v);
		tell_where_revert_stops(r, v.status == EXIT_UNKNOWN);
		exit((int)v.status);
	}
	if (fits && !doc_is(trip_json(v.trip), "succeeded"))
		blame_changed_key(r, compares);
	if (fits) {
		r->done += (long long)count;
		r->transactions++;
		r->revision = doc_number(trip_json(v.trip), "revision");
	}
	verdict_free(&v);
	json_decref(compares);
	return fits;
}

static void carry_out_plan(struct reverting *r)
{
	size_t most = SIZE_MAX;
	json_t *transaction;

	r->bar.total = (uint64_t)r->keys;
	while ((transaction = revert_plan_next(&r->plan)) != NULL) {
		const size_t keys = json_array_size(json_object_get(transaction, "then"));

		for (size_t first = 0, count; first < keys;) {
			count = keys - first < most ? keys - first : most;
			if (write_part(r, transaction, first, count)) {
				first += count;
				progress_bar_show(&r->bar, (uint64_t)r->done, r->bytes);
				continue;
			}
			if (most == SIZE_MAX)
				remark(
				    "the cluster's limits allow only smaller transactions, so it takes more; "
				    "if it stops halfway, run it again with --to %lld",
				    r->plan.to);
			most = count / 2;
		}
		json_decref(transaction);
	}
	output_live("");
}

static int report_revert(const struct reverting *r)
{
	json_t *report = json_pack("{sIsIsIsI}", "revision", r->done > 0 ? r->revision : r->plan.from, "from",
	    r->plan.from, "to", r->plan.to, "transactions", r->transactions);

	for (int a = 0; a < REVERT_ACTIONS; a++)
		json_object_set_new(report, actions[a].member, json_integer(r->plan.keys[a]));
	if (r->done == 0)
		return doc_report(report, "nothing to revert to revision %lld", r->plan.to);
	return doc_report(report, "reverted %lld key%s, revision %lld; --to %lld undoes that", r->done,
	    r->done == 1 ? "" : "s", r->revision, r->plan.from);
}

int command_revert(const struct call *call)
{
	struct buf key = input_key(call->words[0]);
	struct reverting r = { .preview = option_wants_json() ? stderr : stdout,
		.plan = { buf_bytes(&key), option_given(OPT_PREFIX), option_given(OPT_DETACH) } };
	int status = EXIT_OK;

	if (!option_given(OPT_TO))
		quit(EXIT_USAGE, "--to must name a revision or a time; holdfastctl history KEY shows both");
	if (key.size == 0 && !option_given(OPT_ALL))
		quit(EXIT_USAGE, "the empty prefix would revert every key; add --all if you mean that");
	find_target(&r, option_text(OPT_TO));
	revert_plan_make(&r.plan, show_change, &r);
	r.keys = r.plan.keys[REVERT_RESTORE] + r.plan.keys[REVERT_CHANGE] + r.plan.keys[REVERT_DELETE];
	sum_up_plan(&r);
	revert_hints_give(&r.plan);
	if (r.keys > 0 && !option_given(OPT_DRY_RUN)) {
		if (!confirm_demand("Revert %lld key%s?", r.keys, r.keys == 1 ? "" : "s"))
			quit(EXIT_USAGE, "nothing is reverted: there is no terminal to ask on, so add --yes");
		carry_out_plan(&r);
	}
	if (!option_given(OPT_DRY_RUN) || (r.keys == 0 && !option_wants_json()))
		status = report_revert(&r);
	revert_plan_free(&r.plan);
	free(r.time);
	buf_free(&key);
	return status;
}
