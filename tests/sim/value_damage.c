#include "tests/sim/value_damage.h"

#include <inttypes.h>

#include "tests/sim/results.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/state_dirs.h"
#include "tests/sim/universe.h"
#include "worker/kv/scrub.h"
#include "worker/kv/state.h"
#include "worker/replica/base/context.h"

/* A rebuild may have linked the file into the next state. */
static const struct ledger_file *find_damaged_file(const struct node *n, const struct kv *kv)
{
	bool is_in_state =
	    n->damage.state == n->tables.state ||
	    sim_disk_has_spot(n->disk, state_dirs_file_path(n->tables.state, n->damage.file).text);

	return is_in_state ? ledger_find(&kv->values.ledger, n->damage.file) : NULL;
}

/* The node may have failed on the byte, and not have stopped yet. */
static bool is_stopping(const struct node *n)
{
	return node_up(n) && lanes_error(n->replica) != ERR_OK;
}

static void forget_damage(struct node *n)
{
	sim_disk_mend_spot(n->disk);
	n->damage = (struct value_damage){ 0 };
}

static bool is_stored_past_value(const struct values *v, const struct window_change *c, struct stub *stub)
{
	const struct ledger_file *f;

	if (c->kind == WINDOW_LOCK || !row_is_stub(c->old_record) || stub_get(c->old_record, stub) != ERR_OK)
		return false;
	f = ledger_find(&v->ledger, stub->place.file);
	return f != NULL && f->stored_size == f->now.size;
}

static void read_past_value(struct node *n, struct bytes key, uint64_t revision)
{
	struct buf steps = { 0 }, txn = { 0 }, result = { 0 };
	enum err e;

	kv_step_put(&steps,
	    &(struct kv_step){ .kind = STEP_GET, .key = key, .flags = KV_REVISION, .revision = revision });
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	e = kv_read(n->replica->kv, CALLER_NODE, buf_bytes(&txn), &result);
	if (e != ERR_OK && !node_dies(n))
		universe_fail(n->universe, "n%d would stop for a bad byte in a past value of file %" PRIu64,
		    n->number + 1, n->damage.file);
	if (e == ERR_OK)
		results_check_read(n->universe, n, buf_bytes(&txn), buf_bytes(&result));
	windows_look(n);
	buf_free(&steps);
	buf_free(&txn);
	buf_free(&result);
}

static void set_damage(struct node *n, uint64_t file, uint64_t offset, struct random *dice)
{
	n->damage = (struct value_damage){ n->tables.state, file, offset, 0 };
	sim_disk_set_spot(n->disk, state_dirs_file_path(n->tables.state, file).text, offset,
	    (enum spot_kind)random_below(dice, SPOT_KINDS));
}

/* Reads the value too, because a client would seldom ask for it in time. False: the window has none in a file. */
static bool damage_past_value(struct node *n, struct random *dice)
{
	struct kv *kv = n->replica->kv;
	struct window_change c;
	struct stub stub;

	for (uint64_t revision = kv_floor(kv); revision < window_extent(kv->window).newest; revision++)
		for (struct reader r = reader_of(window_at(kv->window, revision + 1).changes);
		    r.left > 0 && window_change_get(&r, &c);)
			if (is_stored_past_value(&kv->values, &c, &stub)) {
				set_damage(n, stub.place.file,
				    stub.place.offset + random_below(dice, stub.place.size), dice);
				read_past_value(n, c.key, revision);
				return true;
			}
	return false;
}

bool value_damage_place(struct node *n, struct random *dice)
{
	const struct ledger_file *f;
	const struct ledger *l;

	if (!node_up(n) || is_stopping(n) || find_damaged_file(n, n->replica->kv) != NULL)
		return false;
	l = &n->replica->kv->values.ledger;
	if (l->count == 0)
		return false;
	if (random_below(dice, 2) == 0 && !node_dies(n) && damage_past_value(n, dice))
		return true;
	f = &l->files[random_below(dice, l->count)];
	if (f->stored_size == 0)
		return false;
	set_damage(n, f->number, random_below(dice, f->stored_size), dice);
	return true;
}

struct spot_search {
	const struct value_damage *damage;
	bool found;
};

static bool on_row_near_spot(void *arg, struct bytes key, struct bytes row)
{
	struct spot_search *s = arg;
	struct stub stub;

	(void)key;
	s->found = row_is_stub(row) && stub_get(row, &stub) == ERR_OK && stub.place.file == s->damage->file &&
		   s->damage->offset >= stub.place.offset &&
		   s->damage->offset - stub.place.offset < stub.place.size;
	return !s->found;
}

/* Once an image has taken the state's place on disk, the replica may have either of the two. */
static bool may_have_hit_a_key(struct node *n)
{
	struct spot_search s = { &n->damage, false };

	if (!node_up(n) || n->damage.state != n->tables.state)
		return true;
	if (lanes_error(n->replica) != ERR_DAMAGED)
		return false;
	return table_scan(n->replica->kv->table, TABLE_KEYS, (struct bytes){ NULL, 0 }, on_row_near_spot,
		   &s) != ERR_OK ||
	       s.found;
}

bool value_damage_mend(struct node *n)
{
	if (!sim_disk_spot_was_read(n->disk) || !may_have_hit_a_key(n))
		return false;
	n->universe->deeds.cases[CASE_VALUE_DAMAGE_FOUND]++;
	forget_damage(n);
	return true;
}

bool value_damage_explains_floor(const struct node *n, uint64_t floor)
{
	const struct kv *kv = n->replica->kv;
	const struct ledger_file *f = find_damaged_file(n, kv);

	/* A purge gives up a file that was found damaged, even if the disk has been mended since. */
	for (size_t i = 0; kv->blanker != NULL && i < kv->values.ledger.count; i++)
		if (kv->values.ledger.files[i].damaged && floor == kv->values.ledger.files[i].now.replaced)
			return true;
	/* A file with live values may have lost more of them since the read. */
	return f != NULL && f->damaged && floor <= f->now.replaced && sim_disk_spot_was_read(n->disk);
}

void value_damage_heal(struct node *n)
{
	if (!is_stopping(n) || !sim_disk_spot_was_read(n->disk))
		forget_damage(n);
}

/* The scrub that has ended may have passed the byte before it went bad. The next one cannot. */
static void check_scrubbed(struct node *n, const struct kv *kv)
{
	const struct ledger_file *f = find_damaged_file(n, kv);

	if (f == NULL || f->damaged || f->now.live == 0 || f->number == kv->values.head ||
	    n->damage.offset >= f->stored_size)
		return;
	/* A purge may have replaced the file by a copy from the page cache. */
	if (!sim_disk_has_spot(n->disk, state_dirs_file_path(n->damage.state, f->number).text))
		return;
	if (n->damage.due_life == n->life)
		universe_fail(n->universe,
		    "a scrub of n%d has not found the bad byte at %" PRIu64 " of value file %" PRIu64,
		    n->number + 1, n->damage.offset, f->number);
	n->damage.due_life = n->life;
}

/* The linker sends the replicas' calls here. */
/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
__typeof__(scrub_step) __real_scrub_step, __wrap_scrub_step;

/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's name */
enum err __wrap_scrub_step(struct kv *kv, size_t bytes, struct scrub_progress *out)
{
	struct node *n = &universe_running->nodes[universe_running->story.speaker];
	enum err e = __real_scrub_step(kv, bytes, out);

	if (e == ERR_OK && out->done)
		check_scrubbed(n, kv);
	n->universe->deeds.cases[CASE_VALUE_DAMAGE_SCRUBBED] +=
	    e != ERR_OK && sim_disk_spot_was_read(n->disk);
	return e;
}
