#include "worker/standby/rivals.h"

#include <stdlib.h>
#include <sys/param.h>

#include "worker/backup/chain/heartbeat.h"

#define WIRE_TABLE "worker/standby/rivals.def"
#define WIRE_PREFIX sighting
#include "common/wire_declare.h"
#define WIRE_TABLE "worker/standby/rivals.def"
#define WIRE_PREFIX sighting
#include "common/wire_define.h"

/* A restored cluster begins far above this index (docs/decisions/0013). */
#define RESTORED_INDEX_LEAST ((uint64_t)1 << 40)

static void add_rival(struct rivals *r, struct rival x)
{
	r->list = xreallocarray(r->list, r->count + 1, sizeof(x));
	r->list[r->count++] = x;
}

/* --- looking --- */

static void note_rival_growth(const struct rivals *r, struct rival *x, uint64_t time_ms)
{
	x->end_ms = x->is_unjudged ? MAX(x->end_ms, time_ms) : time_ms;
	x->floor_ms = r->own_ms;
	x->standing = RIVAL_AHEAD;
	x->is_unjudged = true;
}

static void note_rival_files(const struct rivals *r, struct rival *x, const struct chain_files *files)
{
	const struct chain_file *last = files->count > 0 ? &files->list[files->count - 1] : NULL;

	if (last == NULL || last->end.index <= x->index)
		return;
	x->index = last->end.index;
	note_rival_growth(r, x, last->end.time_ms);
}

static enum err inspect_rival(const struct rivals *r, struct rival *x, struct target *t)
{
	const struct inventory v = { .target = t, .history = x->history };
	struct chain_files files = { 0 };
	struct heartbeat beat;
	enum err e = inventory_bases(&v, &files);

	if (e == ERR_OK) {
		note_rival_files(r, x, &files);
		e = inventory_deltas(&v, x->index, &files);
		note_rival_files(r, x, &files);
	}
	free(files.list);
	if (e != ERR_OK || (e = heartbeat_read(&v, &beat)) != ERR_OK)
		return e == ERR_DAMAGED ? ERR_OK : e;
	if (beat.complete.index != 0 && (beat.shipper != x->shipper || beat.sequence != x->sequence)) {
		x->shipper = beat.shipper;
		x->sequence = beat.sequence;
		note_rival_growth(r, x, beat.written_ms);
	}
	return ERR_OK;
}

static struct rival *find_rival(const struct rivals *r, struct backup_history h)
{
	for (size_t i = 0; i < r->count; i++)
		if (backup_history_equal(r->list[i].history, h))
			return &r->list[i];
	return NULL;
}

/* A history that has left the target keeps its standing, because its writes were made all the same. */
enum err rivals_inspect(struct rivals *r, const struct inventory *own)
{
	struct history_list all;
	const enum err root = inventory_tree(own->target, (struct backup_history){ 0 }, &all);
	enum err e = root;

	if (root == ERR_PERMISSION) {
		free(all.list);
		e = inventory_tree(own->target, own->history, &all);
	}
	for (size_t i = 0; e == ERR_OK && i < r->count; i++)
		r->list[i].is_later_timeline = false;
	for (size_t i = 0; e == ERR_OK && i < all.count; i++) {
		const struct backup_history h = all.list[i];
		struct rival *x;

		if (backup_history_equal(h, own->history))
			continue;
		if (find_rival(r, h) == NULL)
			add_rival(r, (struct rival){ .history = h });
		x = find_rival(r, h);
		e = inspect_rival(r, x, own->target);
		x->is_later_timeline = backup_history_supersedes(h, own->history) && x->end_ms != 0;
	}
	free(all.list);
	return e != ERR_OK ? e : root;
}

/* --- judging --- */

/* A later timeline is ahead only while the target has it. Then what was seen of it counts again. */
static enum rival_standing standing_of(const struct rival *x)
{
	return x->is_later_timeline ? RIVAL_AHEAD : x->standing;
}

void rivals_outlive(struct rivals *r)
{
	for (size_t i = 0; i < r->count; i++) {
		struct rival *x = &r->list[i];

		if (x->is_unjudged)
			continue;
		x->is_neighbour |= x->floor_ms != 0 && x->standing != RIVAL_OUTLIVED && !x->is_later_timeline;
		x->standing = RIVAL_OUTLIVED;
	}
}

/* Timelines and the indexes of restored clusters tell which of two histories began first. */
static bool has_begun_later(
    struct backup_history a, uint64_t a_index, struct backup_history b, uint64_t b_index)
{
	return a.cluster == b.cluster ? a.timeline > b.timeline
				      : a_index >= RESTORED_INDEX_LEAST && a_index > b_index;
}

/* A date in the future is wrong. So is an end before the floor, because the rival is known to have grown after that. */
static bool is_dated_earlier(const struct rival *x, const struct own_history *own)
{
	const bool ends_first = x->end_ms < own->end_ms;
	uint64_t floor_ms = x->floor_ms;

	if (floor_ms == 0 && has_begun_later(own->history, own->index, x->history, x->index))
		return ends_first || x->end_ms > own->now_ms;
	if (floor_ms == 0 && has_begun_later(x->history, x->index, own->history, own->index))
		floor_ms = own->begin_ms;
	return ends_first && x->end_ms >= floor_ms && own->end_ms <= own->now_ms;
}

void rivals_judge(struct rivals *r, const struct own_history *own)
{
	bool is_current = true;

	for (size_t i = 0; i < r->count; i++) {
		struct rival *x = &r->list[i];

		/* Time that merely passes must not turn a wrong date into a credible one. */
		if (x->is_unjudged || (x->standing == RIVAL_AHEAD && own->end_ms > r->own_ms))
			x->standing = is_dated_earlier(x, own) ? RIVAL_DATED_EARLIER : RIVAL_AHEAD;
		x->is_unjudged = false;
		is_current &= standing_of(x) != RIVAL_AHEAD;
	}
	r->own_ms = MAX(own->end_ms, 1);
	if (is_current)
		r->current_ms = own->read_ms;
}

struct rival rivals_foremost(const struct rivals *r)
{
	struct rival foremost = { .standing = RIVAL_OUTLIVED };

	for (size_t i = 0; i < r->count; i++) {
		struct rival x = r->list[i];

		x.standing = standing_of(&x);
		if (i == 0 || x.standing > foremost.standing ||
		    (x.standing == foremost.standing && foremost.is_neighbour))
			foremost = x;
	}
	return foremost;
}

void rivals_name_outlived(const struct rivals *r, struct buf *to)
{
	for (const struct rival *x = r->list; x < r->list + r->count; x++)
		if (standing_of(x) == RIVAL_OUTLIVED && x->floor_ms != 0)
			buf_printf(to,
			    "; generation %s was written in parallel until %s, and this node does not have "
			    "its writes",
			    chain_history_name(x->history).text, chain_describe_time(x->end_ms).text);
}

/* --- keeping --- */

/* Rows of version 0.11 have no name. */
static struct backup_history history_of_sighting(const struct sighting_row *row)
{
	char *name = bytes_dup_text(row->name);
	struct backup_history h;

	if (!chain_parse_history(name, &h))
		h = (struct backup_history){ row->cluster, row->timeline, "" };
	free(name);
	return h;
}

void rivals_put(const struct rivals *r, struct backup_history own, struct buf *to)
{
	struct buf record = { 0 };

	sighting_head_put(
	    &record, &(struct sighting_head){ own.cluster, own.timeline, r->own_ms, r->current_ms });
	wire_put_bytes(to, buf_bytes(&record));
	for (size_t i = 0; i < r->count; i++) {
		const struct rival *x = &r->list[i];
		const struct chain_text name = chain_history_name(x->history);

		buf_clear(&record);
		sighting_row_put(&record,
		    &(struct sighting_row){ x->history.cluster, x->history.timeline, x->index, x->shipper,
			x->sequence, x->end_ms, x->floor_ms, (uint8_t)x->standing, bytes_text(name.text) });
		wire_put_bytes(to, buf_bytes(&record));
	}
	buf_free(&record);
}

void rivals_get(struct rivals *r, struct backup_history own, struct bytes from)
{
	struct reader all = reader_of(from), record = reader_of(wire_get_bytes(&all));
	struct sighting_head head;
	struct sighting_row row;

	if (!sighting_head_get(&record, &head) || head.cluster != own.cluster ||
	    head.timeline != own.timeline)
		return;
	r->own_ms = head.own_ms;
	r->current_ms = head.current_ms;
	for (record = reader_of(wire_get_bytes(&all)); sighting_row_get(&record, &row);
	    record = reader_of(wire_get_bytes(&all)))
		if (!backup_history_equal(history_of_sighting(&row), own))
			add_rival(r,
			    (struct rival){ history_of_sighting(&row), row.index, row.shipper, row.sequence,
				row.end_ms, row.floor_ms, .standing = MIN(row.standing, RIVAL_AHEAD) });
}

void rivals_free(struct rivals *r)
{
	free(r->list);
	*r = (struct rivals){ 0 };
}
