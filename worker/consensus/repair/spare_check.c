#include "worker/consensus/repair/spare_check.h"

#include <assert.h>

#include "worker/consensus/repair/spare_call.h"
#include "worker/consensus/repair/spare_survey.h"

#define ALONE_MS 3000

enum spare_round { SPARE_ASKS_AGAIN, SPARE_PASSES, SPARE_FAILS };

static bool joins_over_http(const struct spare_check *q)
{
	return q->conf->etcd_peer_urls[0] == '\0';
}

static enum spare_round ask_client_ports(
    const struct spare_check *q, struct survey *o, struct spare_answer *out)
{
	enum repair_verdict verdict;

	if (!joins_over_http(q))
		buf_append_text(&out->why,
		    "no member connected to its peer URL (the others are down, or it is the only member, or "
		    "it was removed), and ");
	if ((verdict = spare_survey_judge(o, out)) == REPAIR_GRANTED)
		return SPARE_PASSES;
	/* A node that keeps its log needs no HTTP once a member calls. */
	if (verdict == REPAIR_NO_MEMBER || (joins_over_http(q) && !q->keeps_log && spare_survey_is_futile(o)))
		return SPARE_FAILS;
	return SPARE_ASKS_AGAIN;
}

/* A node gives up its identity only if it knows a way back. */
static enum spare_round follow_grant(
    const struct spare_check *q, struct survey *o, struct bytes peers, struct spare_answer *out)
{
	assert(peers.size > 0);
	if (!joins_over_http(q))
		buf_append(&out->peers, peers);
	else if (!q->keeps_log && !spare_survey_find_members(o, out))
		return spare_survey_is_futile(o) ? SPARE_FAILS : SPARE_ASKS_AGAIN;
	return SPARE_PASSES;
}

static enum spare_round follow_call(const struct spare_check *q, struct survey *o, enum spare_outcome outcome,
    struct bytes text, struct spare_answer *out)
{
	switch (outcome) {
	case SPARE_GRANTED:
		return follow_grant(q, o, text, out);
	case SPARE_REPLACED:
		buf_append_text(&out->why, SPARE_HAS_SUCCESSOR);
		if (!joins_over_http(q))
			buf_append_text(&out->why, "; to take that place, empty the data directory, and "
						   "start with --initial-cluster-state=existing");
		return SPARE_FAILS;
	case SPARE_NEEDED:
	case SPARE_NO_LEADER:
		buf_append(&out->why,
		    text.size > 0 ? text
				  : bytes_text(joins_over_http(q)
						   ? "no leader responded"
						   : "members connected to its peer URL, but no leader did"));
		break;
	case SPARE_NO_CALL:
		return ask_client_ports(q, o, out);
	}
	return SPARE_ASKS_AGAIN;
}

bool spare_check_passes(const struct spare_check *q, struct span timeout, struct spare_answer *out)
{
	const struct instant until = instant_add(clock_now(), timeout);
	struct instant end = q->seems_alone ? instant_add(clock_now(), span_ms(ALONE_MS)) : until;
	enum spare_round round = SPARE_ASKS_AGAIN;
	struct survey *o = spare_survey_new(q);
	struct buf text = { 0 };
	bool was_called = false;
	bool misses_leader = false;

	assert(q->keeps_log ? q->cluster != 0 && q->incarnation != 0 : q->log_base.index == 0);
	*out = (struct spare_answer){ 0 };
	do {
		const enum spare_outcome outcome =
		    spare_call_await(q, until, spare_survey_add_caller, o, &text);

		/* A silent round says less than the last call. */
		if (outcome == SPARE_NO_CALL && was_called)
			continue;
		if (outcome != SPARE_NO_CALL) {
			was_called = true;
			misses_leader = outcome == SPARE_NO_LEADER;
			end = until;
		}
		buf_clear(&out->why);
		round = follow_call(q, o, outcome, buf_bytes(&text), out);
	} while (round == SPARE_ASKS_AGAIN && !instant_passed(end, clock_now()));
	/* The leader may be unable to call. It is asked last, because this node hears no call while it waits for HTTP. */
	if (round == SPARE_ASKS_AGAIN && misses_leader && spare_survey_ask_leader(o, out) == REPAIR_GRANTED)
		round = SPARE_PASSES;
	buf_free(&text);
	spare_survey_free(o);
	return round == SPARE_PASSES;
}
