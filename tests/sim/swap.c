#include "tests/sim/swap.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "tests/sim/restore.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/universe.h"

/* The disk calls of each step are fewer than these. */
#define LOCK_CALLS 24
#define IMPORT_CALLS 40

static const struct event_kind operator_kind, import_kind;

static struct swap_member *member_of(const struct node *n)
{
	return &n->universe->swap.members[n->number];
}

static bool one_in(struct universe *u, uint64_t n)
{
	return random_below(&u->swap.dice, n) == 0;
}

bool swap_is_unfinished(const struct node *n)
{
	return n->universe->plan.swapped && member_of(n)->runs != SWAP_DONE;
}

bool swap_holds(const struct node *n)
{
	return n->universe->plan.swapped && member_of(n)->runs == SWAP_ETCD;
}

bool swap_is_running(const struct universe *u)
{
	for (int i = 0; i < u->plan.members; i++)
		if (swap_is_unfinished(&u->nodes[i]))
			return true;
	return false;
}

/* --- etcd --- */

static bool has_later_log(const struct swap_member *a, const struct swap_member *b)
{
	return a->terms[a->last] != b->terms[b->last] ? a->terms[a->last] > b->terms[b->last]
						      : a->last > b->last;
}

static void append_entries(struct swap_member *m, uint64_t term, uint64_t count)
{
	while (count-- > 0)
		m->terms[++m->last] = term;
}

/* A majority elects a leader, which commits some entries and leaves others uncommitted. Sometimes it reaches nobody. */
static void run_etcd_term(struct universe *u)
{
	struct swap *s = &u->swap;
	struct swap_member *voters[NODES_MAX], *leader = NULL;
	size_t count = 0;

	for (struct swap_member *m = s->members; m < s->members + u->plan.members; m++)
		if (m->runs == SWAP_ETCD && !m->went_on && !one_in(u, 5)) {
			voters[count++] = m;
			leader = leader == NULL || has_later_log(m, leader) ? m : leader;
		}
	if (count <= (size_t)u->plan.members / 2 || leader->last > SWAP_ENTRIES_MAX - 32)
		return;
	if (s->source != NULL)
		universe_fail(
		    u, "etcd elects a leader after n%d has become the source", s->source->number + 1);
	append_entries(leader, ++s->term, dice_between(&s->dice, 1, 3));
	if (one_in(u, 4))
		return;
	s->committed = (struct raft_pos){ s->term, leader->last };
	append_entries(leader, s->term, random_below(&s->dice, 3));
	while (count-- > 0) {
		struct swap_member *m = voters[count];

		memmove(m->terms, leader->terms, sizeof(m->terms));
		m->last = m == leader ? m->last : dice_between(&s->dice, s->committed.index, leader->last);
		m->commit = dice_between(&s->dice, m->commit, s->committed.index);
	}
}

/* As if another member had been put back for a while: this one commits an entry of a new term, or one beyond the source's log.
 * Or its log is sound, but its database has writes that the source has missed. */
static void let_etcd_go_on(struct universe *u, struct swap_member *m)
{
	const struct swap_member *source = member_of(u->swap.source);

	m->went_on = true;
	if ((m->has_more_writes = one_in(u, 3)))
		return;
	if (one_in(u, 2)) {
		append_entries(m, ++u->swap.term, 1);
	} else {
		memcpy(m->terms, source->terms, sizeof(m->terms));
		m->last = source->last;
		append_entries(m, m->terms[m->last], 1);
	}
	m->commit = m->last;
}

/* --- a node --- */

static void may_die_within(struct node *n, uint64_t calls)
{
	struct universe *u = n->universe;

	if (u->healed || !one_in(u, 2))
		return;
	if (one_in(u, 4))
		sim_disk_set_error(n->disk, dice_between(&u->swap.dice, 1, calls));
	else
		sim_disk_set_fuse(n->disk, dice_between(&u->swap.dice, 1, calls));
}

static enum err count_failure(const struct node *n, enum sim_case c, enum err e)
{
	n->universe->deeds.cases[c] += e != ERR_OK;
	return e;
}

static void check_source(struct universe *u, const struct node *n)
{
	const struct swap_member *m = member_of(n);
	const struct raft_pos needed = u->swap.committed;

	if (u->swap.source != NULL && u->swap.source != n)
		universe_fail(
		    u, "n%d and n%d are both the source", u->swap.source->number + 1, n->number + 1);
	if (m->last < needed.index || m->terms[needed.index] != needed.term)
		universe_fail(u, "n%d is the source without etcd's entry %" PRIu64 ".%" PRIu64, n->number + 1,
		    needed.term, needed.index);
	u->swap.source = n;
}

static enum err on_swap_step(struct takeover *rule, struct bytes founders)
{
	struct universe *u = universe_running;
	struct node *n = &u->nodes[rule->own.member - INSTALLER_FIRST_MEMBER_ID];
	struct swap_member *m = member_of(n);
	enum err e;

	if (m->went_on)
		universe_fail(u,
		    "n%d locks etcd out, which has committed entries there that the source lacks",
		    n->number + 1);
	may_die_within(n, LOCK_CALLS);
	e = takeover_files_lock(&m->files, rule->own.vote, buf_bytes(&rule->source), founders);
	m->has_locked |= e == ERR_OK;
	if (e == ERR_OK && rule->is_source) {
		check_source(u, n);
		universe_add(u, span_ms(1), &import_kind, n->number, 0, 0, NULL);
	}
	return count_failure(n, CASE_SWAP_LOCK_FAILED, e);
}

/* The supervisor replaces the consensus worker. */
static void on_import(struct universe *u, const struct event *e)
{
	node_crash(&u->nodes[e->node], false);
	node_restart_later(&u->nodes[e->node], dice_span_skewed(&u->swap.dice, span_ms(1), span_ms(1000)));
}

static enum err fill_from_backup(void *arg, struct table *t)
{
	struct node *n = arg;
	struct swap *s = &n->universe->swap;
	struct takeover_files *f = &member_of(n)->files;

	return restore_state(
	    n, t, blob_bytes(s->backup), &f->plan, buf_bytes(&f->guard.founders), &s->is_in_model);
}

static void enter_election(struct node *n, struct initial_cluster *initial)
{
	struct swap_member *m = member_of(n);
	const int members = n->universe->plan.members;

	for (int i = 0; i < 2 * TAKEOVER_DIGESTS; i++)
		wire_put_u64(&m->outline, i == 0 && m->has_more_writes ? UINT64_MAX : 0);
	for (uint64_t i = 0; i <= m->last; i++)
		if (i == 0 || i == m->last || m->terms[i] != m->terms[i + 1]) {
			wire_put_u64(&m->outline, m->terms[i]);
			wire_put_u64(&m->outline, i);
		}
	wire_put_u8(&m->voters, (uint8_t)members);
	for (int i = 0; i < members; i++)
		wire_put_u64(&m->voters, INSTALLER_FIRST_MEMBER_ID + (uint64_t)i);
	m->rule = (struct takeover){
		.own = { INSTALLER_CLUSTER_ID, initial->member_id, m->terms[m->last], m->last,
		    m->files.guard.vote, .locked = m->files.locked, .outline = buf_bytes(&m->outline) },
		.committed = { m->terms[m->commit], m->commit },
		.has_data = true,
		.voter_sets = buf_bytes(&m->voters),
		.is_voter = true,
		.save = on_swap_step,
	};
	initial->takeover = &m->rule;
}

static void forget_life(struct swap_member *m)
{
	takeover_files_close(&m->files);
	buf_free(&m->rule.source);
	buf_free(&m->outline);
	buf_free(&m->voters);
	buf_free(&m->source);
}

static enum err resume_swap(struct node *n, struct initial_cluster *initial)
{
	struct universe *u = n->universe;
	struct swap_member *m = member_of(n);
	enum takeover_stage stage;
	enum err e;

	/* One disk has all three directories, so that a death may come in any of them. */
	m->files =
	    (struct takeover_files){ n->disk, n->disk, m->has_wal_dir ? n->disk : NULL, .alone = false };
	if ((e = takeover_files_open(&m->files, &stage)) != ERR_OK)
		return e;
	if (stage > TAKEOVER_CLUSTER || (m->has_locked && !m->files.locked))
		universe_fail(u, "n%d cannot go on with its takeover, or has lost its guard", n->number + 1);
	m->has_locked = m->files.locked;
	if (stage == TAKEOVER_ELECTION)
		enter_election(n, initial);
	if (stage != TAKEOVER_IMPORT)
		return ERR_OK;
	check_source(u, n);
	may_die_within(n, IMPORT_CALLS);
	return count_failure(n, CASE_SWAP_IMPORT_FAILED,
	    takeover_files_import(&m->files, &n->tables.tables, fill_from_backup, n, u->plan.segment_bytes));
}

enum err swap_open(struct node *n, struct initial_cluster *initial)
{
	struct swap_member *m = member_of(n);
	enum err e = ERR_OK;

	if (!n->universe->plan.swapped)
		return ERR_OK;
	forget_life(m);
	if (m->runs == SWAP_HOLDFAST && !m->was_emptied)
		e = resume_swap(n, initial);
	takeover_files_read_source(n->disk, &m->source);
	initial->etcd_source = buf_bytes(&m->source);
	return e;
}

void swap_on_turn(struct node *n)
{
	struct swap_member *m = member_of(n);

	if (!swap_is_unfinished(n) || n->doomed != NULL || !replica_is_established(n->replica))
		return;
	if (!m->was_emptied && !m->files.guard.done) {
		may_die_within(n, LOCK_CALLS / 2);
		if (count_failure(n, CASE_SWAP_FINISH_FAILED, takeover_files_finish(&m->files)) != ERR_OK) {
			n->doomed = "the guard cannot be written";
			return;
		}
	}
	m->runs = SWAP_DONE;
	n->universe->deeds.cases[CASE_SWAP] += !swap_is_running(n->universe);
}

/* The operator keeps Holdfast's data, and empties the directory. */
bool swap_explains_refusal(struct node *n)
{
	struct swap_member *m = member_of(n);

	if (!swap_is_unfinished(n) || m->was_emptied || m->files.locked)
		return false;
	if (!m->went_on)
		universe_fail(n->universe, "n%d is refused, although etcd has committed nothing else there",
		    n->number + 1);
	n->universe->deeds.cases[CASE_SWAP_REFUSED]++;
	m->was_emptied = true;
	node_wipe(n);
	node_restart_later(n, span_ms(100));
	return true;
}

/* --- the operator --- */

static bool has_guard(const struct node *n)
{
	bool there = false;

	disk_find(n->disk, member_of(n)->has_wal_dir ? "" : ETCD_WAL_DIR, ETCD_GUARD_NAME, &there);
	return there;
}

static bool are_others_settled(const struct universe *u)
{
	for (int i = 0; i < u->plan.members; i++)
		if (u->swap.members[i].runs == SWAP_HOLDFAST)
			return false;
	return u->swap.source != NULL;
}

static void start_holdfast(struct node *n)
{
	struct universe *u = n->universe;

	if (are_others_settled(u) && one_in(u, 2))
		let_etcd_go_on(u, member_of(n));
	story_tell(u, n->number, "gets Holdfast in the place of etcd");
	member_of(n)->runs = SWAP_HOLDFAST;
	node_restart_later(n, span_ms(1));
}

static void end_holdfast(struct node *n)
{
	struct universe *u = n->universe;
	struct swap_member *m = member_of(n);

	node_crash(n, one_in(u, 2));
	if (m->runs != SWAP_HOLDFAST || m->was_emptied || has_guard(n) || one_in(u, 2)) {
		node_restart_later(n, dice_span_skewed(&u->swap.dice, span_ms(1), span_ms(2000)));
		return;
	}
	if (m->has_locked)
		universe_fail(
		    u, "etcd can start on n%d, which has said that it is locked out", n->number + 1);
	story_tell(u, n->number, "runs etcd again");
	u->deeds.cases[CASE_SWAP_UNDONE]++;
	m->runs = SWAP_ETCD;
}

static void disturb_swap(struct universe *u, struct node *n)
{
	const int other = (int)random_below(&u->swap.dice, (uint64_t)u->plan.members);

	run_etcd_term(u);
	if (swap_holds(n) && (member_of(n)->comes_last ? are_others_settled(u) : one_in(u, 2)))
		start_holdfast(n);
	else if (node_up(n) && one_in(u, 5))
		end_holdfast(n);
	else if (other != n->number && one_in(u, 8))
		net_cut(u, n->number, other);
	else if (one_in(u, 3))
		net_mend_all(u);
}

/* Half of the time is left for the nemesis. */
static void on_operator(struct universe *u, const struct event *e)
{
	const bool is_late = u->now.ns > u->plan.length.ns / 2;

	(void)e;
	if (!is_late && swap_is_running(u)) {
		disturb_swap(u, &u->nodes[random_below(&u->swap.dice, (uint64_t)u->plan.members)]);
		universe_add(u, dice_span_skewed(&u->swap.dice, span_ms(10), span_ms(2000)), &operator_kind,
		    NOBODY, 0, 0, NULL);
		return;
	}
	net_mend_all(u);
	for (int i = u->plan.members - 1; i >= 0; i--)
		if (swap_holds(&u->nodes[i]) && (!u->swap.members[i].comes_last || are_others_settled(u)))
			start_holdfast(&u->nodes[i]);
	if (swap_holds(&u->nodes[0]))
		universe_add(u, span_ms(200), &operator_kind, NOBODY, 0, 0, NULL);
}

static const struct event_kind operator_kind = { "operator", on_operator },
			       import_kind = { "import", on_import };

void swap_start(struct universe *u, struct blob *backup)
{
	struct swap *s = &u->swap;

	s->backup = blob_ref(backup);
	s->dice = dice_fork(&u->dice);
	s->committed.term = s->term = 1;
	for (int i = 0; i < u->plan.nodes; i++) {
		s->members[i].runs = i < u->plan.members ? SWAP_ETCD : SWAP_DONE;
		s->members[i].terms[0] = s->term;
		s->members[i].has_wal_dir = one_in(u, 3);
	}
	s->members[0].comes_last = u->plan.members >= 3 && one_in(u, 2);
	universe_add(u, span_ms(1), &operator_kind, NOBODY, 0, 0, NULL);
}

void swap_fini(struct universe *u)
{
	for (int i = 0; i < NODES_MAX; i++)
		forget_life(&u->swap.members[i]);
	blob_unref(u->swap.backup);
}
