#include "tests/sim/slow_reader.h"

#include <inttypes.h>
#include <sys/param.h>

#include "tests/sim/universe.h"
#include "worker/log/wal_private.h"
#include "worker/replica/base/space.h"
#include "worker/replica/log/compaction.h"

/* In a million steps. */
#define STALLS 20000
#define CLOSES 20000

static const struct event_kind step_kind;

/* ---- laws ---- */

static void check_received_entry(struct node *n, const struct entry *e)
{
	struct universe *u = n->universe;
	const struct model_point *applied = model_at_index(&u->model, e->pos.index);

	if (e->pos.index != n->slow_reader.next)
		universe_fail(u, "n%d's reader gets %" PRIu64 " in place of %" PRIu64, n->number + 1,
		    e->pos.index, n->slow_reader.next);
	if (e->pos.index > u->laws.committed ||
	    e->pos.term != u->laws.indexes[e->pos.index % MODEL_RESTORE_STEP].term)
		universe_fail(u, "n%d's reader gets %" PRIu64 ".%" PRIu64 ", which is not committed",
		    n->number + 1, e->pos.term, e->pos.index);
	if (e->type == ENTRY_WRITE && applied != NULL &&
	    !bytes_equal(blob_bytes(e->data), blob_bytes(applied->entry)))
		universe_fail(u, "n%d's reader gets other data at %" PRIu64 " than was applied",
		    n->number + 1, e->pos.index);
}

/* The log's reader is the first member. */
static struct slow_reader *slow_reader_of(struct log_reader *reader)
{
	return (struct slow_reader *)reader;
}

static void on_entries(
    struct replica *r, struct log_reader *reader, const struct entry *entries, size_t count)
{
	struct slow_reader *s = slow_reader_of(reader);
	struct universe *u = s->node->universe;

	(void)r;
	if (!s->is_open || !s->has_asked || count == 0)
		universe_fail(u, "n%d's reader gets what it has not asked for", s->node->number + 1);
	s->has_asked = false;
	for (size_t i = 0; i < count; i++, s->next++)
		check_received_entry(s->node, &entries[i]);
	u->deeds.cases[CASE_READER_ENTRY] += count;
}

/* Compactions are judged below. Only an image can make the log begin later without one. */
static void on_dropped(struct replica *r, struct log_reader *reader)
{
	struct slow_reader *s = slow_reader_of(reader);
	struct universe *u = s->node->universe;

	if (!s->is_open || s->next >= raft_view(r->raft).first)
		universe_fail(
		    u, "n%d drops its reader at %" PRIu64 " without a reason", s->node->number + 1, s->next);
	story_tell(u, s->node->number, "drops its reader at %" PRIu64, s->next);
	u->deeds.cases[s->is_passed ? CASE_READER_TOO_SLOW : CASE_READER_IMAGE]++;
	s->is_open = false;
}

static uint64_t bytes_of_segments(const struct wal *w)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < w->segment_count; i++)
		bytes += w->segments[i].bytes;
	return bytes;
}

/* As docs/decisions/0067 states it. The smallest budget of a log is four segments. */
static uint64_t budget_for_readers(const struct replica_options *o)
{
	uint64_t budget = o->log_budget == 0 ? (uint64_t)256 << 20 : MAX(o->log_budget, 4 * o->segment_bytes);

	return budget + MAX(o->image_budget, o->segment_bytes) - 3 * o->segment_bytes;
}

/* The linker sends the replicas' calls here. */
__typeof__(wal_compact) __real_wal_compact, __wrap_wal_compact;

enum err __wrap_wal_compact(struct wal *w, uint64_t index, uint64_t keep_bytes)
{
	struct universe *u = universe_running;
	struct node *n = &u->nodes[u->story.speaker];
	struct slow_reader *s = &n->slow_reader;
	uint64_t bytes = bytes_of_segments(w);
	bool holds = s->is_open && s->next > wal_base(w).index;
	enum err e = __real_wal_compact(w, index, keep_bytes);

	if (e != ERR_OK || !holds)
		return e;
	if (s->next > wal_base(w).index) {
		u->deeds.cases[CASE_READER_HOLDS] +=
		    index + 1 == s->next && bytes_of_segments(w) > keep_bytes;
		return e;
	}
	if (bytes <= budget_for_readers(&n->replica->o) && !(s->was_short && keep_bytes == 0))
		universe_fail(u, "n%d compacts a log of only %" PRIu64 " bytes past its reader at %" PRIu64,
		    n->number + 1, bytes, s->next);
	s->is_passed = true;
	return e;
}

void slow_reader_on_turn(struct node *n)
{
	struct slow_reader *s = &n->slow_reader;

	s->was_short =
	    space_has_less_reserve(n->replica, 1) || (s->was_short && compaction_is_out(n->replica));
}

bool slow_readers_are_current(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++) {
		const struct node *n = &u->nodes[i];

		if (n->slow_reader.node != NULL && laws_member(u, n) &&
		    (!node_up(n) || !n->slow_reader.is_open ||
			n->slow_reader.next <= replica_view(n->replica).commit))
			return false;
	}
	return true;
}

/* ---- what the reader does ---- */

static void open_slow_reader(struct slow_reader *s)
{
	struct replica *r = s->node->replica;

	s->reader = (struct log_reader){ .receive = on_entries, .dropped = on_dropped };
	s->has_asked = s->is_passed = false;
	s->bytes = dice_skewed(&s->dice, 256, 256 * 1024);
	s->is_open = log_reader_open(r, &s->reader, s->next);
	s->node->universe->deeds.cases[CASE_READER_RESUMED] += s->is_open && s->next > 1;
	if (!s->is_open)
		s->next = compaction_first_kept(r);
}

static void step_slow_reader(struct slow_reader *s)
{
	struct universe *u = s->node->universe;

	if (!s->is_open) {
		open_slow_reader(s);
	} else if (!u->healed && dice_chance(&s->dice, s->reader.read != NULL ? 5 * CLOSES : CLOSES)) {
		u->deeds.cases[CASE_READER_CLOSED] += s->reader.read != NULL;
		log_reader_close(&s->reader);
		s->is_open = false;
	} else if (!u->healed && dice_chance(&s->dice, STALLS)) {
		s->stalls_until =
		    instant_add(u->now, dice_span_skewed(&s->dice, span_ms(2000), span_ms(120000)));
	} else if (!s->has_asked) {
		s->has_asked = true;
		log_reader_want(&s->reader, u->healed ? SIZE_MAX : s->bytes);
		node_touch(s->node);
	}
}

static void plan_reader_step(struct slow_reader *s)
{
	universe_add(s->node->universe, dice_span_skewed(&s->dice, span_ms(5), span_ms(500)), &step_kind,
	    s->node->number, 0, 0, NULL);
}

static void on_reader_step(struct universe *u, const struct event *e)
{
	struct slow_reader *s = &u->nodes[e->node].slow_reader;

	/* First, because the step may end this life of the node. */
	plan_reader_step(s);
	if (replica_raft(s->node->replica) != NULL &&
	    (!s->is_open || u->healed || instant_passed(s->stalls_until, u->now)))
		step_slow_reader(s);
}

static const struct event_kind step_kind = { "reader", on_reader_step };

void slow_reader_on_start(struct node *n)
{
	const struct universe *u = n->universe;
	struct slow_reader *s = &n->slow_reader;

	/* A sabotage is there to try other laws. */
	if (u->plan.seed % 2 != 0 || u->plan.idle || u->sabotage != SABOTAGE_NONE)
		return;
	if (s->node == NULL)
		*s = (struct slow_reader){ .node = n, .dice = dice_fork(&n->dice) };
	s->is_open = false;
	plan_reader_step(s);
}
