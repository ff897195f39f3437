/* The commands for quotas. */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/diagnosis/quota_share.h"
#include "common/text/unicode.h"
#include "ctl/client/failover.h"
#include "ctl/command.h"
#include "ctl/io/grid.h"
#include "ctl/keys/slash_hint.h"

#define POLL_MS 100

static bool has_outer_blank(struct bytes prefix)
{
	return unicode_trim(prefix).size < prefix.size;
}

/* --- the table --- */

static void add_prefix_cell(struct grid *grid, struct bytes prefix)
{
	const char *mark = prefix.size == 0 || has_outer_blank(prefix) ? "\"" : "";
	SCOPED_BUF cell = { 0 };

	buf_append_text(&cell, mark);
	buf_append(&cell, prefix);
	buf_append_text(&cell, mark);
	grid_add_bytes(grid, buf_bytes(&cell));
}

static void add_quota_row(struct grid *grid, const json_t *quota)
{
	const double share = quota_share(quota);
	SCOPED_BUF prefix = { 0 };

	if (!doc_bytes(quota, "prefix", &prefix))
		grid_add_text(grid, "[state] quota");
	else
		add_prefix_cell(grid, buf_bytes(&prefix));
	grid_add_text(grid, quantity_bytes((double)doc_number(quota, "bytes")).text);
	grid_add_text(grid,
	    doc_has(quota, "max_bytes") ? quantity_bytes((double)doc_number(quota, "max_bytes")).text : "");
	grid_add(grid, COLOUR_NONE, "%lld", doc_number(quota, "keys"));
	if (doc_has(quota, "max_keys"))
		grid_add(grid, COLOUR_NONE, "%lld", doc_number(quota, "max_keys"));
	else
		grid_add_text(grid, "");
	if (quota_is_closed(quota))
		grid_add_text(grid, "closed");
	else if (doc_is(quota, "counting"))
		grid_add_text(grid, "counting");
	else
		grid_add(grid, share >= QUOTA_NEARLY_USED ? COLOUR_YELLOW : COLOUR_NONE, "%lld%%",
		    quota_percent(quota));
	if (doc_has(quota, "number"))
		grid_add(grid, COLOUR_NONE, "%lld", doc_number(quota, "number"));
	else
		grid_add_text(grid, "");
}

static void remark_on_alarm(const json_t *list)
{
	SCOPED_BUF text = { 0 };

	quota_put_alarm(list, &text);
	remark("%s", buf_text(&text));
	remark("%s", quota_alarm_is_by_admin(list) ? "an admin can clear it with: holdfastctl quota disarm"
						   : "delete keys (holdfastctl du), or raise [state] quota");
}

static void print_quota_list(const json_t *list)
{
	struct grid grid = grid_new("PREFIX BYTES MAX-BYTES KEYS MAX-KEYS USED NUMBER");

	if (doc_has(list, "state"))
		add_quota_row(&grid, json_object_get(list, "state"));
	for (size_t i = 0; doc_at(list, "quotas", i) != NULL; i++)
		add_quota_row(&grid, doc_at(list, "quotas", i));
	grid_finish(&grid);
	if (doc_is(list, "alarm"))
		remark_on_alarm(list);
}

/* --- the commands --- */

static json_t *fetch_quotas(const char *prefix)
{
	struct query q = query_new("GET", "/v1/quotas");

	query_parameter(&q, "prefix", bytes_text(prefix));
	return failover_ask(&q);
}

static struct query query_quota(const char *method, const char *prefix)
{
	struct query q = query_new_keyed(method, "/v1/quotas/");

	percent_encode(&q.target, bytes_text(prefix));
	return q;
}

int command_quota_list(const struct call *call)
{
	json_t *list;

	output_require();
	list = fetch_quotas(call->words[0] != NULL ? call->words[0] : "");
	if (option_wants_json())
		doc_print(stdout, list);
	else
		print_quota_list(list);
	json_decref(list);
	return EXIT_OK;
}

/* Takes the quota, and returns it as it is a moment later. It is the first of its list, unless it was removed. */
static json_t *poll_quota(json_t *quota, const char *prefix)
{
	json_t *list;
	json_t *next;

	usleep(POLL_MS * 1000);
	list = fetch_quotas(prefix);
	next = json_incref(doc_at(list, "quotas", 0));
	if (doc_number(next, "number") != doc_number(quota, "number"))
		quit(EXIT_ABSENT, "the quota was removed while its keys were counted");
	json_decref(list);
	json_decref(quota);
	return next;
}

/* Takes the quota, and returns it with its whole use. If counting stands still for --timeout, the use is as far as it has come. */
static json_t *await_quota_count(json_t *quota, const char *prefix)
{
	struct instant deadline = INSTANT_NEVER;
	SCOPED_BUF line = { 0 };
	long long counted = -1;

	while (doc_is(quota, "counting") && !instant_passed(deadline, clock_now())) {
		if (doc_number(quota, "keys") != counted)
			deadline = instant_add(clock_now(), option_span(OPT_TIMEOUT));
		counted = doc_number(quota, "keys");
		buf_clear(&line);
		buf_printf(&line, "counted %lld keys, %s", counted,
		    quantity_bytes((double)doc_number(quota, "bytes")).text);
		output_live(buf_text(&line));
		quota = poll_quota(quota, prefix);
	}
	output_live("");
	return quota;
}

static const char *choose_quota_prefix(const struct call *call)
{
	if (call->words[0] == NULL && !option_given(OPT_ALL))
		quit(EXIT_USAGE, "%s needs a PREFIX, or --all for the quota of the empty prefix",
		    call->command->name);
	return call->words[0] != NULL ? call->words[0] : "";
}

static void refuse_mistyped_prefix(const char *prefix)
{
	if (*prefix == '\0' && !option_given(OPT_ALL))
		quit(EXIT_USAGE, "the empty prefix would limit every key; add --all if you mean that");
	if (*prefix != '\0' && prefix[strlen(prefix) - 1] == '*')
		quit(EXIT_USAGE, ARGUMENT_NO_WILDCARD, prefix);
	if (has_outer_blank(bytes_text(prefix)))
		quit(EXIT_USAGE, "the prefix \"%s\" begins or ends with whitespace; remove it", prefix);
}

/* Returns the quota of exactly this prefix, which the caller owns, or NULL. */
static json_t *fetch_present_quota(const char *prefix)
{
	json_t *list = fetch_quotas(prefix);
	json_t *first = doc_at(list, "quotas", 0);
	SCOPED_BUF name = { 0 };
	const bool is_same = doc_bytes(first, "prefix", &name) && name.size == strlen(prefix);
	json_t *quota = is_same ? json_incref(first) : NULL;

	json_decref(list);
	return quota;
}

static json_t *choose_limit(enum option_id id, const json_t *present, const char *name)
{
	if (!option_given(id))
		return doc_has(present, name) ? json_integer(doc_number(present, name)) : json_null();
	return option_is_none(id) ? json_null() : json_integer((json_int_t)option_number(id));
}

/* Returns the body of the PUT. That replaces both limits, so the one that is not named is read first. */
static json_t *choose_limits(const char *prefix)
{
	json_t *present =
	    option_given(OPT_MAX_BYTES) && option_given(OPT_MAX_KEYS) ? NULL : fetch_present_quota(prefix);
	json_t *limits = json_pack("{soso}", "max_bytes", choose_limit(OPT_MAX_BYTES, present, "max_bytes"),
	    "max_keys", choose_limit(OPT_MAX_KEYS, present, "max_keys"));

	if (!doc_has(limits, "max_bytes") && !doc_has(limits, "max_keys"))
		quit(EXIT_USAGE, "that would leave the quota without a limit; try: holdfastctl quota remove");
	json_decref(present);
	return limits;
}

int command_quota_set(const struct call *call)
{
	const char *prefix = choose_quota_prefix(call);
	SCOPED_BUF line = { 0 };
	struct query q;
	json_t *quota;

	if (!option_given(OPT_MAX_BYTES) && !option_given(OPT_MAX_KEYS))
		quit(EXIT_USAGE, "a quota needs --max-bytes, --max-keys or both");
	refuse_mistyped_prefix(prefix);
	q = query_quota("PUT", prefix);
	query_json(&q, choose_limits(prefix));
	quota = await_quota_count(failover_ask(&q), prefix);
	if (*prefix != '\0' && prefix[strlen(prefix) - 1] != '/')
		remark("the prefix has no final slash, so it also covers keys such as \"%s2/a\"", prefix);
	if (doc_is(quota, "counting"))
		remark("the quota is set, but not all keys are counted yet; see: holdfastctl quota list");
	else if (quota_share(quota) > 1)
		remark("the prefix is already over its quota, so it cannot grow");
	else if (doc_number(quota, "keys") == 0)
		slash_hint_give(bytes_text(prefix));
	quota_put_use(quota, &line);
	doc_report(quota, "\"%s\": %s", prefix, buf_text(&line));
	return EXIT_OK;
}

/* Names the quota whose prefix differs from this one by a final slash, if there is one. */
static void remark_on_similar_quota(const char *prefix)
{
	const size_t size = strlen(prefix);
	SCOPED_TEXT similar = size > 0 && prefix[size - 1] == '/' ? bytes_dup_text(bytes_of(prefix, size - 1))
								  : xasprintf("%s/", prefix);
	json_t *quota = fetch_present_quota(similar);

	if (quota != NULL)
		remark("did you mean \"%s\"? It has a quota", similar);
	json_decref(quota);
}

int command_quota_remove(const struct call *call)
{
	const char *prefix = choose_quota_prefix(call);
	struct query q = query_quota("DELETE", prefix);
	struct verdict v = failover_try(&q);
	int status;

	if (v.status == EXIT_OK)
		doc_report(json_incref(trip_json(v.trip)), "removed the quota of \"%s\"", prefix);
	status = verdict_conclude(&v);
	if (status == EXIT_ABSENT)
		remark_on_similar_quota(prefix);
	return status;
}

int command_quota_disarm(const struct call *call)
{
	struct query q = query_new_keyed("DELETE", "/v1/alarm");
	json_t *answer = failover_ask(&q);

	(void)call;
	return doc_report(
	    answer, "the alarm NOSPACE %s", doc_is(answer, "disarmed") ? "has ended" : "was not on");
}
