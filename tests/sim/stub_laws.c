#include "tests/sim/stub_laws.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/sim_disk.h"
#include "tests/sim/state_dirs.h"
#include "tests/sim/universe.h"
#include "worker/kv/hash.h"
#include "worker/kv/values/value_frame.h"

static struct stub decode_stub(const struct node *n, struct bytes row)
{
	struct stub stub;

	if (stub_get(row, &stub) != ERR_OK || stub.place.file == STUB_NOWHERE)
		universe_fail(n->universe, "n%d has a stub in its table that points nowhere", n->number + 1);
	return stub;
}

struct bytes stub_laws_record(
    struct node *n, uint64_t state, struct bytes key, struct bytes row, struct buf *room)
{
	struct state_path path;
	struct bytes file;
	struct stub stub;

	if (!row_is_stub(row))
		return row;
	stub = decode_stub(n, row);
	path = state_dirs_file_path(state, stub.place.file);
	file = sim_disk_peek(n->disk, path.text);
	if ((uint64_t)stub.place.offset + stub.place.size > file.size)
		universe_fail(n->universe,
		    "n%d has committed a stub at %" PRIu32 " of %s, where %zu bytes are durable",
		    n->number + 1, stub.place.offset, path.text, file.size);
	buf_clear(room);
	buf_append(room, stub.head);
	buf_append(room, bytes_of(file.data + stub.place.offset, stub.place.size));
	if (!hash_equal(hash_share(TABLE_KEYS, key, buf_bytes(room)), stub.share))
		universe_fail(n->universe,
		    "n%d has committed a stub at %" PRIu32 " of %s, where another value lies", n->number + 1,
		    stub.place.offset, path.text);
	return buf_bytes(room);
}

/* ---- live bytes ---- */

static struct audited_file *audited_file_of(struct stub_audit *a, uint64_t number)
{
	if (number >= a->file_cap) {
		size_t cap = 2 * (size_t)number + 1;

		a->files = xreallocarray(a->files, cap, sizeof(*a->files));
		memset(a->files + a->file_cap, 0, (cap - a->file_cap) * sizeof(*a->files));
		a->file_cap = cap;
	}
	return &a->files[number];
}

static void count_row(struct stub_audit *a, struct bytes key, struct bytes row, bool comes)
{
	struct value_place place;
	uint64_t bytes;

	if (!row_is_stub(row))
		return;
	place = decode_stub(a->node, row).place;
	bytes = value_frame_bytes(key.size, place.size);
	audited_file_of(a, place.file)->live += comes ? bytes : -bytes;
	a->live_bytes += comes ? bytes : -bytes;
}

static bool on_audited_row(void *arg, struct bytes key, struct bytes row)
{
	struct stub_audit *a = arg;

	count_row(a, key, row, true);
	stub_laws_record(a->node, a->state, key, row, &a->record);
	return true;
}

void stub_laws_begin(struct stub_audit *a, struct node *n, struct table *t, uint64_t state)
{
	/* The other sabotages are there to try other laws. */
	if (n->universe->sabotage != SABOTAGE_NONE && n->universe->sabotage != SABOTAGE_VALUES)
		return;
	*a = (struct stub_audit){ .node = n, .table = t, .state = state, .durable = 1 };
	table_scan(t, TABLE_KEYS, (struct bytes){ NULL, 0 }, on_audited_row, a);
}

void stub_laws_end(struct stub_audit *a)
{
	free(a->files);
	buf_free(&a->fresh);
	buf_free(&a->unwritten);
	buf_free(&a->row);
	buf_free(&a->record);
}

/* Empty if there is none. */
static struct bytes present_row(struct stub_audit *a, struct bytes key)
{
	buf_clear(&a->row);
	table_get(a->table, TABLE_KEYS, key, &a->row);
	return buf_bytes(&a->row);
}

void stub_laws_on_change(struct stub_audit *a, struct bytes key, struct bytes row)
{
	if (a->node == NULL)
		return;
	if (a->live_bytes > 0)
		count_row(a, key, present_row(a, key), false);
	count_row(a, key, row, true);
	if (row_is_stub(row))
		wire_put_bytes(&a->fresh, key);
}

static void check_ledger(struct stub_audit *a, const struct ledger *l)
{
	const struct node *n = a->node;
	/* The ledger still counts a row that the disk has lost. */
	bool may_exceed = n->rotten && n->universe->plan.decays;
	uint64_t listed = 0;

	for (size_t i = 0; i < l->count; i++) {
		const struct ledger_file *f = &l->files[i];
		uint64_t live = audited_file_of(a, f->number)->live;

		if (f->now.live < live || (f->now.live > live && !may_exceed))
			universe_fail(n->universe,
			    "n%d counts %" PRIu64 " live bytes in value file %" PRIu64
			    ", but its rows have %" PRIu64,
			    n->number + 1, f->now.live, f->number, live);
		listed += live;
		audited_file_of(a, f->number)->listed = a->commits;
	}
	if (listed != a->live_bytes)
		universe_fail(n->universe, "n%d has stubs into a file that its ledger lacks", n->number + 1);
}

void stub_laws_on_commit(struct stub_audit *a, const struct ledger *committed)
{
	if (a->node == NULL)
		return;
	a->commits++;
	check_ledger(a, committed);
	for (struct reader keys = reader_of(buf_bytes(&a->fresh)); keys.left > 0;) {
		struct bytes key = wire_get_bytes(&keys);

		wire_put_bytes(&a->unwritten, key);
		wire_put_bytes(&a->unwritten, present_row(a, key));
	}
	buf_clear(&a->fresh);
}

void stub_laws_on_write(struct stub_audit *a)
{
	for (struct reader rows = reader_of(buf_bytes(&a->unwritten)); rows.left > 0;) {
		struct bytes key = wire_get_bytes(&rows);

		stub_laws_record(a->node, a->state, key, wire_get_bytes(&rows), &a->record);
		a->node->universe->deeds.cases[CASE_STUB_COMMITTED]++;
	}
	buf_clear(&a->unwritten);
}

void stub_laws_on_flush(struct stub_audit *a)
{
	a->durable = a->commits;
}

void stub_laws_on_removal(struct stub_audit *a, uint64_t file)
{
	if (a->node != NULL && audited_file_of(a, file)->listed >= a->durable)
		universe_fail(a->node->universe,
		    "n%d removes value file %" PRIu64 " before the commit that drops it is durable",
		    a->node->number + 1, file);
}

/* ---- questions ---- */

bool stub_laws_is_listed(const struct ledger *l, struct bytes stub)
{
	const struct ledger_file *f;
	struct stub s;

	return stub_get(stub, &s) == ERR_OK && (f = ledger_find(l, s.place.file)) != NULL &&
	       (uint64_t)s.place.offset + s.place.size <= f->now.size;
}

bool stub_laws_is_ledger_key(struct bytes key)
{
	return bytes_begins(key, bytes_text("values"));
}

static bool stop_at_stub(void *arg, struct bytes key, struct bytes row)
{
	(void)key;
	*(bool *)arg = row_is_stub(row);
	return !row_is_stub(row);
}

bool stub_laws_has_stubs(struct table *t)
{
	bool found = false;

	table_scan(t, TABLE_KEYS, (struct bytes){ NULL, 0 }, stop_at_stub, &found);
	return found;
}
