#include <inttypes.h>

#include "tests/common/mem_table.h"
#include "tests/sim/universe.h"
#include "worker/kv/image/image.h"
#include "worker/replica/state/scan.h"

/* Beyond the credit there is one slice at most, and a record in it may be long. */
#define BEYOND_BYTES ((int64_t)(SCAN_SLICE_BYTES + IMAGE_FRAME_BYTES + KV_VALUE_BYTES_MAX))

static const struct event_kind next_kind, credit_kind;

static struct random *dice(struct universe *u)
{
	return &u->backups.dice;
}

static void come_back(struct universe *u)
{
	struct span most = u->backups.ending ? span_ms(5) : span_ms(20000);

	universe_add(u, dice_span_skewed(dice(u), span_ms(1), most), &next_kind, NOBODY, 0, 0, NULL);
}

static bool is_alive(const struct universe *u)
{
	const struct backups *b = &u->backups;

	return b->on && node_up(&u->nodes[b->node]) && u->nodes[b->node].life == b->life;
}

/* The client goes, or with it all that its process asked for. */
static void give_up(struct universe *u)
{
	struct backups *b = &u->backups;
	struct node *n = &u->nodes[b->node];

	b->on = false;
	story_tell(u, b->node, "is told that the backup %" PRIu64 " is given up", b->id);
	if (dice_chance(dice(u), 500000))
		replica_cancel(n->replica, BACKUP_CLIENT, b->id);
	else
		replica_forget(n->replica, BACKUP_CLIENT);
	node_touch(n);
}

static void ask(struct universe *u, struct node *n)
{
	struct backups *b = &u->backups;
	struct ipc_request q = { .id = ++b->id, .kind = REQUEST_BACKUP, .time_ms = 1000 };

	b->on = true;
	b->begun = false;
	b->node = n->number;
	b->life = n->life;
	b->credit = 0;
	b->due = instant_add(node_now(n), span_ms(q.time_ms));
	/* A node that has not been added yet, and knows of no other, is an empty store of its own. */
	b->misled = n->rotten || !node_serves(n);
	b->may_be_stale = b->ending || b->id % 4 != 0;
	b->told_before = u->history.told;
	q.level = b->may_be_stale ? LEVEL_STALE : LEVEL_LINEARIZABLE;
	buf_clear(&b->image);
	story_tell(u, n->number, "is asked for the backup %" PRIu64, b->id);
	q.credential = users_admin_credential(u);
	n->in_request = true;
	replica_request(n->replica, BACKUP_CLIENT, &q, node_now(n));
	n->in_request = false;
	node_touch(n);
}

static struct node *choose(struct universe *u)
{
	struct backups *b = &u->backups;

	if (!b->ending)
		return &u->nodes[random_below(dice(u), (uint64_t)u->plan.nodes)];
	for (int i = 0; i < u->plan.nodes; i++)
		if ((b->left >> i & 1) != 0)
			return &u->nodes[i];
	return NULL;
}

static void on_next(struct universe *u, const struct event *e)
{
	struct backups *b = &u->backups;
	struct node *n = choose(u);

	(void)e;
	if (b->resting)
		return;
	if (is_alive(u)) {
		if (!b->ending)
			give_up(u);
	} else if (n != NULL && node_up(n)) {
		ask(u, n);
	}
	if (n != NULL)
		come_back(u);
}

static void give_credit(struct universe *u)
{
	struct backups *b = &u->backups;
	uint64_t bytes = b->ending ? 1 << 20 : dice_skewed(dice(u), 1, 1 << 20);
	struct span most = b->ending ? span_ms(1) : span_ms(1000);

	universe_add(
	    u, dice_span_skewed(dice(u), span_us(20), most), &credit_kind, b->node, b->id, bytes, NULL);
}

static void on_credit(struct universe *u, const struct event *e)
{
	struct backups *b = &u->backups;
	struct node *n = &u->nodes[e->node];

	if (!b->on || e->a != b->id)
		return;
	b->credit += (int64_t)e->b;
	replica_credit(n->replica, BACKUP_CLIENT, b->id, (uint32_t)e->b);
	node_touch(n);
}

static const struct event_kind next_kind = { "backup", on_next }, credit_kind = { "credit", on_credit };

/* A newcomer, or a node that has lost its state, cannot know yet whether access control is on. */
static bool may_lack_own_admission(const struct node *n)
{
	const struct raft_config *c;

	if (replica_raft(n->replica) == NULL || replica_view(n->replica).quarantined)
		return true;
	c = raft_config_committed(replica_raft(n->replica));
	return !raft_config_has(c, n->incarnation) ||
	       (c->index > 1 && c->index > replica_view(n->replica).applied);
}

static bool may_happen(const struct universe *u, enum err e)
{
	switch (e) {
	case ERR_BUSY:
	case ERR_CONFLICT:
		return true;
	case ERR_TIMEOUT:
		return !u->backups.begun &&
		       instant_passed(u->backups.due, node_now(&u->nodes[u->backups.node]));
	case ERR_NO_LEADER:
		return !u->backups.begun && (u->plan.access_grace.ns > 0 || !u->backups.may_be_stale ||
						may_lack_own_admission(&u->nodes[u->backups.node]));
	case ERR_FOREIGN:
		return u->plan.faults[FAULT_MEMBERS] || u->plan.faults[FAULT_WIPE] ||
		       u->plan.faults[FAULT_COPY] || joins_is_barred(&u->nodes[u->backups.node]);
	case ERR_QUARANTINED:
		return u->plan.faults[FAULT_ROT] || u->plan.faults[FAULT_LOST];
	default:
		return false;
	}
}

/* Each backup is about as likely as any other to be the one that is restored. Those from before an upgrade are rare, so
 * no later one takes their place. */
static void keep_image(struct universe *u, unsigned level)
{
	struct backups *b = &u->backups;

	if (b->kept != NULL && (random_below(dice(u), u->deeds.backups + 1) != 0 || level > b->kept_level))
		return;
	blob_unref(b->kept);
	b->kept_level = level;
	b->kept = blob_new(buf_bytes(&b->image));
}

static void check_image(struct universe *u, struct node *n)
{
	struct backups *b = &u->backups;
	struct table *t = mem_table_new();
	struct image_load *l = image_load_begin(t, FEATURE_LEVEL_MOST);
	struct image_head head;
	enum err e = image_load_frames(l, buf_bytes(&b->image));

	if (e == ERR_OK)
		e = image_load_end(l);
	/* A node without entries says revision 1. */
	if (e != ERR_OK || !image_load_head(l, &head) ||
	    (head.index == 0 ? 1 : head.revision) != b->revision ||
	    /* A node may form its cluster while it sends its empty state. */
	    (head.cluster != replica_view(n->replica).cluster && (head.cluster != 0 || head.index != 0)))
		universe_fail(u, "n%d gave a backup as of %" PRIu64 " that does not load: %s %s",
		    n->number + 1, b->revision, err_text(e), image_load_why(l));
	if (!b->misled && !n->rotten) {
		laws_on_backup(u, n, head.index, &head.hash);
		if (u->plan.faults[FAULT_RESTORE] && head.index > 0)
			keep_image(u, head.level);
	}
	image_load_free(l);
	mem_table_free(t);
}

static void finish(struct universe *u, struct node *n)
{
	struct backups *b = &u->backups;

	b->on = false;
	check_image(u, n);
	story_tell(u, n->number, "gave the backup %" PRIu64 " as of %" PRIu64 ", %zu bytes", b->id,
	    b->revision, b->image.size);
	u->deeds.backups++;
	b->left &= ~((uint64_t)1 << n->number);
}

static void take_slice(struct universe *u, struct node *n, const struct ipc_answer *a)
{
	struct backups *b = &u->backups;

	if (b->credit <= 0)
		universe_fail(u, "n%d goes on with a backup without credit", n->number + 1);
	b->credit -= (int64_t)a->result.size;
	if (b->credit < -BEYOND_BYTES)
		universe_fail(u, "n%d sends %" PRId64 " bytes of a backup beyond its credit", n->number + 1,
		    -b->credit);
	buf_append(&b->image, a->result);
	if (a->more == 0)
		finish(u, n);
	else if (b->credit <= 0)
		give_credit(u);
}

static void check_staleness(struct universe *u, const struct node *n, const struct ipc_answer *a)
{
	const struct backups *b = &u->backups;

	if (a->stale && !b->may_be_stale)
		universe_fail(u, "n%d gives a stale backup in place of a current one", n->number + 1);
	if (!a->stale && !b->misled && !n->rotten && a->revision < b->told_before)
		universe_fail(u,
		    "n%d calls its backup as of %" PRIu64 " current, but %" PRIu64 " was told before",
		    n->number + 1, a->revision, b->told_before);
}

void backups_on_answer(struct universe *u, struct node *n, const struct ipc_answer *a)
{
	struct backups *b = &u->backups;

	if (!b->on || a->id != b->id || n->number != b->node) {
		if (a->error == ERR_OK)
			universe_fail(u, "n%d goes on with a backup that was given up", n->number + 1);
	} else if (a->error != ERR_OK) {
		if (!may_happen(u, (enum err)a->error))
			universe_fail(
			    u, "n%d refuses a backup: %s", n->number + 1, err_name((enum err)a->error));
		story_tell(
		    u, n->number, "gives no backup: %.*s", (int)a->text.size, (const char *)a->text.data);
		b->on = false;
	} else if (b->begun) {
		take_slice(u, n, a);
	} else {
		check_staleness(u, n, a);
		b->begun = true;
		b->revision = a->revision;
		give_credit(u);
	}
}

void backups_start(struct universe *u)
{
	u->backups.dice = dice_fork(&u->dice);
	come_back(u);
}

void backups_fini(struct universe *u)
{
	buf_free(&u->backups.image);
	blob_unref(u->backups.kept);
}

void backups_heal(struct universe *u)
{
	if (is_alive(u))
		give_up(u);
	u->backups.resting = true;
}

void backups_end(struct universe *u)
{
	struct backups *b = &u->backups;

	b->resting = false;
	b->ending = true;
	for (int i = 0; i < u->plan.nodes; i++)
		if (laws_member(u, &u->nodes[i]))
			b->left |= (uint64_t)1 << i;
	come_back(u);
}

bool backups_ended(const struct universe *u)
{
	return u->backups.left == 0;
}
