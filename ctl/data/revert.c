/* The command revert: it shows a plan (revert_plan.h), asks, and carries the plan out. */
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>

#include "common/clock.h"
#include "common/text/encoding.h"
#include "common/text/text.h"
#include "common/text/timestamp.h"
#include "ctl/command.h"
#include "ctl/io/byline.h"
#include "ctl/io/confirm.h"
#include "ctl/client/cluster.h"
#include "ctl/client/failover.h"
#include "ctl/io/input.h"
#include "common/text/moment.h"
#include "ctl/io/progress.h"
#include "ctl/data/revert_compare.h"
#include "ctl/data/revert_hints.h"
#include "ctl/data/revert_preview.h"
#include "ctl/keys/slash_hint.h"

/* A second run cannot know the revision before the first. */
#define HALFWAY_ADVICE                                                                                       \
	"if it stops halfway, run it again with --to %lld; revision %lld has the previous state"
#define SHOWN_KEYS_MOST 20 /* of each action */
#define CLOCK_SKEW_MS 60000

static const char *const report_members[REVERT_ACTIONS] = {
	[REVERT_RESTORE] = "restored",
	[REVERT_CHANGE] = "changed",
	[REVERT_DELETE] = "deleted",
	[REVERT_SKIP] = "skipped",
};

struct reverting {
	struct revert_plan plan;
	struct buf key; /* the plan's */
	struct authored_key *authored; /* with --by */
	FILE *preview;
	char *time; /* of the plan's revision; owned; NULL: not known */
	struct chain_text history; /* of --from; else empty */
	long long keys, done; /* the keys to write, and those written so far */
	long long transactions, revision;
	uint64_t bytes;
	struct progress_bar bar;
};

/* --- The revision --- */

static int64_t parse_revert_time(const char *text)
{
	const int64_t now_ms = (int64_t)clock_wall_ms();
	int64_t ms;

	if (!moment_parse(bytes_text(text), now_ms, &ms))
		quit(EXIT_USAGE, "--to: \"%s\" is neither a revision nor a time like " MOMENT_EXAMPLES, text);
	if (ms > now_ms + CLOCK_SKEW_MS)
		quit(EXIT_USAGE, "--to: \"%s\" is in the future", text);
	return ms;
}

__attribute__((noreturn)) static void refuse_lost_point(const struct reverting *r, const json_t *refusal)
{
	const long long floor = doc_number(refusal, "floor");

	remark("history is retained only from revision %lld on%s%s", floor,
	    doc_has(refusal, "time") ? ", and the earliest time is " : "", doc_text(refusal, "time"));
	if (r->plan.author != NULL)
		quit(EXIT_COMPACTED, "--to %lld undoes all that %s has changed since", floor, r->plan.author);
	if (floor == 1)
		quit(EXIT_COMPACTED, "revision 1 is the empty store, so --to 1 would delete the keys");
	quit(EXIT_COMPACTED, "--to %lld goes back that far%s", floor,
	    r->plan.is_prefix ? "; without --prefix, a key can go back to any version that history shows"
			      : "");
}

static void find_revert_point(struct reverting *r, const char *text)
{
	struct query q = query_new("GET", "/v1/revision");
	SCOPED_BUF time = { 0 };
	struct verdict v;
	uint64_t number;
	bool is_below_floor;

	if (text_number(encoding_strip(bytes_text(text)), &number)) {
		if (number == 0 || number > INT64_MAX)
			quit(EXIT_USAGE, "--to: there is no revision %s", text);
		r->plan.to = (long long)number;
		query_number(&q, "revision", r->plan.to);
	} else {
		timestamp_put(&time, (uint64_t)parse_revert_time(text));
		query_parameter(&q, "time", buf_bytes(&time));
	}
	v = failover_try(&q);
	is_below_floor = v.status == EXIT_COMPACTED && !v.foreign;
	/* The oldest version of a key may have been written below the floor, and then a get still finds it. */
	if (is_below_floor && (time.size > 0 || r->plan.is_prefix))
		refuse_lost_point(r, trip_json(v.trip));
	/* The plan refuses a revision of the future, and names the latest. */
	if (!is_below_floor && strcmp(doc_text(trip_json(v.trip), "code"), "future") != 0)
		verdict_require(&v);
	if (v.status == EXIT_OK && doc_number(trip_json(v.trip), "revision") < 1)
		quit(EXIT_FAILED, "the response has no revision");
	if (v.status == EXIT_OK)
		r->plan.to = doc_number(trip_json(v.trip), "revision");
	if (v.status == EXIT_OK && doc_has(trip_json(v.trip), "time"))
		r->time = xstrdup(doc_text(trip_json(v.trip), "time"));
	verdict_free(&v);
}

/* --- The preview --- */

static void show_change(void *arg, const struct revert_change *c)
{
	const struct reverting *r = arg;

	if (option_given(OPT_DRY_RUN) && option_wants_json()) {
		json_t *line = json_pack("{ss}", "action", revert_preview_verb(c->action));

		json_object_update_new(line, json_deep_copy(c->name));
		if (r->plan.author != NULL && c->note != NULL)
			json_object_set_new(line, "note", doc_sentence(bytes_text(c->note)));
		doc_print(stdout, line);
		json_decref(line);
	} else if (option_given(OPT_DRY_RUN) || r->plan.keys[c->action] <= SHOWN_KEYS_MOST) {
		revert_preview_line(r->preview, c);
	}
}

static void sum_up_plan(struct reverting *r)
{
	const struct revert_plan *p = &r->plan;
	long long hidden = 0;

	r->keys = p->keys[REVERT_RESTORE] + p->keys[REVERT_CHANGE] + p->keys[REVERT_DELETE];
	for (int a = 0; a < REVERT_ACTIONS && !option_given(OPT_DRY_RUN); a++)
		hidden += p->keys[a] > SHOWN_KEYS_MOST ? p->keys[a] - SHOWN_KEYS_MOST : 0;
	if (hidden > 0)
		fprintf(r->preview, "and %lld more; --dry-run lists all\n", hidden);
	output_flush(r->preview);
	if (r->keys > 0)
		remark("%s%s%s revision %lld%s%s: %lld to restore, %lld to change, %lld to delete",
		    p->author != NULL ? "undoing what " : "", p->author != NULL ? p->author : "",
		    p->author != NULL ? " has changed since" : "back to", p->to,
		    r->time != NULL ? " of " : "", r->time != NULL ? r->time : "", p->keys[REVERT_RESTORE],
		    p->keys[REVERT_CHANGE], p->keys[REVERT_DELETE]);
	if (p->held > 0)
		remark("%lld skipped, because a running program holds them, perhaps as locks", p->held);
	if (p->overwritten > 0)
		remark("%lld skipped, because they have changed again after %s", p->overwritten, p->author);
	if (p->keys[REVERT_SKIP] > p->held + p->overwritten)
		remark("%lld skipped, because without their lease or time to live they would never expire; "
		       "--detach restores them as permanent keys",
		    p->keys[REVERT_SKIP] - p->held - p->overwritten);
	if (p->transactions > 1)
		remark("this is too much for one transaction, so it takes %lld of them; " HALFWAY_ADVICE,
		    p->transactions, p->to, p->from);
}

/* --- Writing --- */

static void report_where_revert_stops(const struct reverting *r, bool in_doubt)
{
	if (r->done > 0 || in_doubt)
		remark("%s%lld of %lld keys are reverted; for the rest, run it again with --to %lld",
		    in_doubt ? "at least " : "", r->done, r->keys, r->plan.to);
	else
		remark("nothing is reverted");
}

/* The answer of a transaction does not say which compare has failed. So this sends each compare in a nested transaction. */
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
	report_where_revert_stops(r, false);
	quit(EXIT_CONDITION, r->plan.author != NULL
				 ? "another run would skip that key, unless the same author has changed it"
				 : "another run would revert that change too");
}

static json_t *slice_array(const json_t *array, size_t first, size_t count)
{
	json_t *part = json_array();

	for (size_t i = first; i < first + count; i++)
		json_array_append(part, json_array_get(array, i));
	return part;
}

/* Returns false if the part is too large for this cluster, and can be split. */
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
	fits = v.status != EXIT_FAILED || strcmp(doc_text(trip_json(v.trip), "code"), "too_large") != 0 ||
	       count == 1;
	if (fits && v.status != EXIT_OK) {
		verdict_explain(&v);
		report_where_revert_stops(r, v.status == EXIT_UNKNOWN);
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
				remark("the cluster's limits allow only smaller transactions, so it takes "
				       "more; " HALFWAY_ADVICE,
				    r->plan.to, r->plan.from);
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
		json_object_set_new(report, report_members[a], json_integer(r->plan.keys[a]));
	if (r->history.text[0] != '\0')
		json_object_set_new(report, "history", json_string(r->history.text));
	if (r->done == 0)
		return doc_report(report, "nothing to revert to revision %lld", r->plan.to);
	if (option_given(OPT_FROM) || r->plan.author != NULL)
		return doc_report(report,
		    "reverted %lld key%s, revision %lld; revision %lld has what was there before", r->done,
		    r->done == 1 ? "" : "s", r->revision, r->plan.from);
	return doc_report(report, "reverted %lld key%s, revision %lld; --to %lld undoes that", r->done,
	    r->done == 1 ? "" : "s", r->revision, r->plan.from);
}

/* --- The command --- */

static void choose_namespace(struct reverting *r, char **words)
{
	const char *name = option_text(OPT_NAMESPACE);

	if (name[0] == '\0' || strpbrk(name, "/*") != NULL)
		quit(EXIT_USAGE, "--namespace: \"%s\" is not a valid namespace name", name);
	r->key = input_key(words[0]);
	if (words[1] != NULL || strpbrk(buf_text(&r->key), "*\\") != NULL)
		quit(EXIT_USAGE, "with --namespace, give only the API server's prefix, such as /registry");
	if (r->key.size == 0 || r->key.data[r->key.size - 1] != '/')
		buf_append_text(&r->key, "/");
	r->plan.namespace = bytes_text(name);
	r->plan.key = buf_bytes(&r->key);
	r->plan.is_prefix = true;
}

static void plan_from_window(struct reverting *r, char **words)
{
	if (words[0] != NULL && words[1] != NULL)
		quit(EXIT_USAGE, "usage: holdfastctl revert [OPTION...] KEY; only --from takes several");
	if (option_given(OPT_IDENTITY) || option_given(OPT_CREDENTIALS))
		quit(EXIT_USAGE, "--identity and --credentials need --from");
	if (!option_given(OPT_NAMESPACE) && words[0] != NULL)
		r->key = input_key(words[0]);
	r->plan.key = buf_bytes(&r->key);
	if (r->key.size == 0 && words[0] != NULL && !option_given(OPT_ALL))
		quit(EXIT_USAGE, "the empty prefix would revert every key; add --all if you mean that");
	find_revert_point(r, option_text(OPT_TO));
	if (r->plan.author != NULL)
		r->authored = revert_compare_by_author(&r->plan);
	else
		revert_compare_with_window(&r->plan);
	sum_up_plan(r);
	if (r->plan.author != NULL && r->plan.matches == 0)
		remark("%s has changed %s since revision %lld%s", r->plan.author,
		    r->plan.is_prefix ? "no such key" : "nothing of that key", r->plan.to,
		    r->plan.is_prefix ? "; is the name spelt right?"
				      : "; for all keys that begin with it, add --prefix");
	else if (r->plan.author == NULL && !option_given(OPT_NAMESPACE))
		revert_hints_give(&r->plan);
	if (r->plan.matches == 0)
		byline_hint_at_issuer();
}

/* That may be meant, because a restored cluster has a new id. */
static void name_history(struct reverting *r, struct backup_history history)
{
	char id[24];

	r->history = chain_history_name(history);
	snprintf(id, sizeof(id), "%016" PRIx64, history.cluster);
	if (cluster_is_other(id))
		remark("backup generation %s belongs to another cluster: this cluster is %s, and its "
		       "matching keys would be replaced or deleted",
		    r->history.text, cluster_id());
	else
		remark("reading the earlier state from backup generation %s", r->history.text);
}

static void plan_from_target(struct reverting *r, char **words)
{
	struct key_patterns patterns = { 0 };
	struct target_reading past;

	if (option_given(OPT_NAMESPACE))
		key_patterns_add(&patterns, r->plan.key, true);
	for (; !option_given(OPT_NAMESPACE) && *words != NULL; words++) {
		SCOPED_BUF text = input_key(*words);

		if (!key_patterns_add(&patterns, buf_bytes(&text), r->plan.is_prefix) &&
		    !option_given(OPT_ALL))
			quit(EXIT_USAGE, "\"%s\" would revert every key; add --all if you mean that", *words);
	}
	past_state_load(&past, option_text(OPT_FROM), option_text(OPT_TO));
	if (playback_caveat(&past.playback) != NULL)
		remark("%s", playback_caveat(&past.playback));
	r->plan.to = (long long)past.playback.reached.revision;
	r->time = xstrdup(chain_describe_time(past.playback.reached.time_ms).text);
	revert_compare_with_target(&r->plan, &past, &patterns);
	name_history(r, past.playback.inventory.history);
	if (r->plan.matches == 0 && !option_given(OPT_NAMESPACE))
		remark("no key matches, either then or now%s",
		    patterns.list[0].count > 1 ? "" : "; a prefix needs a * or --prefix");
	sum_up_plan(r);
	reading_close(&past);
	key_patterns_free(&patterns);
}

int command_revert(const struct call *call)
{
	struct reverting r = { .preview = option_wants_json() ? stderr : stdout,
		.plan = { .is_prefix = option_given(OPT_PREFIX) || call->words[0] == NULL,
		    .author = option_text(OPT_BY),
		    .issuer = byline_chosen_issuer(),
		    .detaches = option_given(OPT_DETACH),
		    .on_change = show_change,
		    .arg = &r } };
	int status = EXIT_OK;

	if (call->words[0] == NULL && (!option_given(OPT_BY) || option_given(OPT_NAMESPACE)))
		quit(EXIT_USAGE, "usage: holdfastctl revert [OPTION...] KEY");
	/* A backup has no authors of deletions. */
	option_exclude(OPT_BY, OPT_FROM);
	if (!option_given(OPT_TO))
		quit(EXIT_USAGE, "--to must name a revision or a time; holdfastctl %s shows both",
		    option_given(OPT_FROM) ? "backup --list TARGET" : "history KEY");
	if (option_given(OPT_DRY_RUN))
		r.plan.shown_deletions = option_wants_json() ? 0 : LLONG_MAX;
	else
		r.plan.shown_deletions = SHOWN_KEYS_MOST;
	if (option_given(OPT_NAMESPACE))
		choose_namespace(&r, call->words);
	(option_given(OPT_FROM) ? plan_from_target : plan_from_window)(&r, call->words);
	if (option_given(OPT_NAMESPACE) && r.plan.matches == 0 && r.plan.to != r.plan.from &&
	    r.plan.author == NULL) {
		remark("no key below %s is in that namespace, either then or now", buf_text(&r.key));
		slash_hint_give(buf_bytes(&r.key));
	}
	if (r.keys > 0 && !option_given(OPT_DRY_RUN)) {
		if (!confirm_demand("Revert %lld key%s?", r.keys, r.keys == 1 ? "" : "s"))
			quit(EXIT_USAGE, "nothing is reverted: there is no terminal to ask on, so add --yes");
		if (r.authored != NULL)
			revert_author_confirm(&r.plan, r.authored);
		carry_out_plan(&r);
	}
	if (!option_given(OPT_DRY_RUN) || (r.keys == 0 && !option_wants_json()))
		status = report_revert(&r);
	revert_author_free(r.authored);
	revert_plan_free(&r.plan);
	free(r.time);
	buf_free(&r.key);
	return status;
}
