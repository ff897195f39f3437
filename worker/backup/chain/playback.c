#include "worker/backup/chain/playback.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/report/etcd_words.h"
#include "worker/backup/chain/delta.h"
#include "worker/backup/chain/envelope.h"
#include "worker/kv/hash.h"
#include "worker/kv/image/image.h"
#include "worker/kv/table/overlay.h"
#include "worker/kv/table/removals.h"
#include "worker/raft/config.h"
#include "worker/replica/state/apply_entry.h"

#define OVERLAY_BYTES ((size_t)8 << 20)
#define COMMIT_BYTES ((uint64_t)32 << 20)

/* One file that is being played. */
struct playing {
	struct playback *playback;
	const struct chain_file *file;
	struct buf rest; /* the beginning of a frame */
	/* A base: */
	struct image_load *load;
	/* A delta: */
	struct backup_point link; /* the last entry that is there already */
	bool is_unlinked; /* its tag is not known */
	bool is_of_other_log;
	struct buf *stamps; /* of a scan, which has no state */
	uint64_t last_index; /* of a scan */
	struct kv *kv;
	struct kv_changes *changes;
	struct buf result;
	uint32_t crc;
	uint64_t index; /* of the last entry that was read; 0: the head comes next */
	uint64_t time_ms; /* of the last write that was applied */
	struct kv_hash hash; /* of the head */
};

static enum err refuse_played_file(const struct playing *f, enum err e, const char *why)
{
	return target_fail(f->playback->inventory.target, e, "%s", why);
}

static enum err blame_played_state(const struct playback *p, enum err e)
{
	return e == ERR_OK ? e
			   : target_fail(p->inventory.target, e, "cannot write the state: %s", err_text(e));
}

static enum err note_played_bytes(const struct playing *f, size_t size)
{
	struct playback *p = f->playback;

	p->bytes += size;
	return p->on_progress == NULL ? ERR_OK : p->on_progress(p, f->kv);
}

static enum err play_file(
    struct playing *f, enum err (*put)(void *arg, struct bytes piece), enum err (*end)(struct playing *f))
{
	struct playback *p = f->playback;
	struct target *t = p->inventory.target;
	const struct chain_text name = chain_file_name(p->inventory.history, f->file);
	enum err e = envelope_read(t, name.text, f->file->is_encrypted ? &p->identities : NULL,
	    (struct sink){ put, f }, &p->lacks_key);

	if (e == ERR_OK)
		e = f->rest.size > 0 ? refuse_played_file(f, ERR_DAMAGED, "it ends in the middle of a frame")
				     : end(f);
	buf_free(&f->rest);
	if (p->lacks_key && p->identities.count == 0)
		buf_printf(&t->why, "; give the secret key with %s",
		    etcd_words_of(p->identity_option != NULL ? p->identity_option : "--identity").text);
	return e == ERR_OK ? e : target_fail(t, e, "%s: %s", name.text, buf_text(&t->why));
}

/* --- a base --- */

static enum err explain_base_load(const struct playing *f, enum err e)
{
	const char *why = image_load_why(f->load);

	return why[0] != '\0' ? refuse_played_file(f, e, why) : blame_played_state(f->playback, e);
}

static bool is_named_base(const struct playing *f, const struct image_head *h)
{
	const struct backup_point end = f->file->end;

	return h->cluster == f->playback->inventory.history.cluster && h->index == end.index &&
	       h->revision == end.revision && entry_tag(h->term, h->time_ms) == end.tag;
}

static enum err put_base_piece(void *arg, struct bytes piece)
{
	struct playing *f = arg;
	struct image_head head;
	size_t whole;
	enum err e;

	buf_append(&f->rest, piece);
	whole = image_frames_whole(buf_bytes(&f->rest));
	if ((e = image_load_frames(f->load, bytes_of(f->rest.data, whole))) != ERR_OK)
		return explain_base_load(f, e);
	if (image_load_head(f->load, &head) && !is_named_base(f, &head))
		return target_fail(f->playback->inventory.target, ERR_DAMAGED,
		    "it belongs to another backup: it has revision %" PRIu64 " of cluster %016" PRIx64,
		    head.revision, head.cluster);
	buf_consume(&f->rest, whole);
	return note_played_bytes(f, whole);
}

static enum err end_played_base(struct playing *f)
{
	return explain_base_load(f, image_load_end(f->load));
}

enum err playback_base(struct playback *p, const struct chain_file *base, struct table *t)
{
	struct playing f = { .playback = p, .file = base, .load = image_load_begin(t, FEATURE_LEVEL_MOST) };
	const enum err e = play_file(&f, put_base_piece, end_played_base);

	image_load_free(f.load);
	if (e == ERR_OK && t != NULL) {
		p->reached = base->end;
		p->is_at_goal = backup_goal_is_within(p->goal, base->end);
		p->has_diverged = false;
	}
	return e;
}

enum err playback_open_state(struct playback *p, struct table *t, struct kv **out)
{
	const enum err e = kv_open(out, t);

	if (e == ERR_OK)
		overlay_set_memory(kv_overlay(*out), OVERLAY_BYTES, kv_meta(*out)->hash.low);
	return blame_played_state(p, e);
}

/* --- deltas --- */

/* Where the file passes the state's last entry, both must mean the same one. */
static enum err check_delta_link(struct playing *f, uint32_t tag)
{
	if (f->index < f->link.index || (f->index == f->link.index && (tag == f->link.tag || f->is_unlinked)))
		return ERR_OK;
	f->is_of_other_log = true;
	return refuse_played_file(f, ERR_DAMAGED,
	    "it belongs to another backup: it continues a different log, such as that of a copy of the "
	    "cluster's disks");
}

static enum err take_delta_head(struct playing *f, struct bytes payload)
{
	const struct inventory *v = &f->playback->inventory;
	const struct chain_text name = delta_inner_name(v->history, *f->file);
	struct reader r = reader_of(payload);
	struct delta_head h;
	const bool is_whole = delta_head_get(&r, &h);

	if (h.format > DELTA_FORMAT)
		return refuse_played_file(
		    f, ERR_VERSION, "it was written by a later version: upgrade Holdfast");
	if (!is_whole || h.name.size >= sizeof(name.text))
		return refuse_played_file(f, ERR_DAMAGED, "it is not an incremental backup");
	if (!bytes_equal(h.name, bytes_text(name.text)))
		return target_fail(v->target, ERR_DAMAGED, "it does not belong here: it was written as %.*s",
		    (int)h.name.size, (const char *)h.name.data);
	f->hash = (struct kv_hash){ h.hash_high, h.hash_low };
	f->index = f->file->end.index - f->file->entries;
	return check_delta_link(f, h.previous_tag);
}

/* Only writes have one. */
static uint64_t wall_time_of_entry(const struct entry *e)
{
	struct reader r = reader_of(blob_bytes(e->data));
	struct kv_command c;

	return e->type == ENTRY_WRITE && kv_command_get(&r, &c) ? c.wall_ms : 0;
}

static bool is_entry_known(const struct entry *e)
{
	if (e->type == ENTRY_CONFIG)
		return raft_members_of(blob_bytes(e->data)).level <= FEATURE_LEVEL_MOST;
	return e->type == ENTRY_WRITE || e->type == ENTRY_NOOP;
}

static enum err apply_played_entry(struct playing *f, const struct entry *entry, uint64_t time_ms)
{
	struct playback *p = f->playback;
	enum err e;

	if (!is_entry_known(entry))
		return refuse_played_file(f, ERR_VERSION,
		    "the cluster moved to a feature level that this version does not support: upgrade "
		    "Holdfast");
	buf_clear(&f->result);
	if ((e = apply_entry(f->kv, entry, f->changes, &f->result)) != ERR_OK ||
	    (e = removals_step(kv_removals(f->kv), UINT64_MAX)) != ERR_OK) {
		p->has_diverged = true;
		return blame_played_state(p, e);
	}
	f->time_ms = time_ms != 0 ? time_ms : f->time_ms;
	p->is_at_goal = p->goal.revision == kv_meta(f->kv)->revision || p->goal.index == f->index;
	return ERR_OK;
}

static enum err play_entry(struct playing *f, const struct entry *entry)
{
	const struct entry_stamp stamp = { entry->pos.index, entry->pos.term, entry->time_ms,
		wall_time_of_entry(entry) };
	const uint32_t tag = entry_tag(stamp.term, stamp.log_ms);

	if (stamp.index != ++f->index || f->index > f->file->end.index || stamp.term > RAFT_COUNTER_MAX)
		return refuse_played_file(f, ERR_DAMAGED, "its entries do not match its name");
	if (f->index <= f->link.index)
		return check_delta_link(f, tag);
	if (f->kv != NULL && f->playback->is_at_goal)
		return ERR_OK;
	if (f->kv != NULL) {
		const enum err e = apply_played_entry(f, entry, stamp.wall_ms);

		if (e != ERR_OK)
			return e;
	} else if (stamp.wall_ms != 0 && f->index <= f->last_index) {
		buf_append(f->stamps, bytes_of(&stamp, sizeof(stamp)));
	}
	f->link.index = f->index;
	f->link.tag = tag;
	return ERR_OK;
}

static enum err commit_played_state(struct playback *p, struct kv *kv)
{
	const enum err e = kv_commit(kv);

	p->committed_bytes = p->bytes;
	p->has_diverged |= e != ERR_OK;
	return blame_played_state(p, e);
}

static enum err play_entries(struct playing *f, struct bytes payload)
{
	struct playback *p = f->playback;
	struct reader r = reader_of(payload);
	struct entries entries = wire_get_entries(&r);
	enum err e = reader_done(&r) ? ERR_OK : refuse_played_file(f, ERR_DAMAGED, "a frame has no entries");

	for (size_t i = 0; e == ERR_OK && i < entries.count; i++)
		e = play_entry(f, &entries.data[i]);
	entries_free(&entries);
	if (e == ERR_OK && f->kv != NULL && p->bytes - p->committed_bytes > COMMIT_BYTES)
		e = commit_played_state(p, f->kv);
	return e != ERR_OK ? e : note_played_bytes(f, payload.size);
}

static enum err put_delta_piece(void *arg, struct bytes piece)
{
	struct playing *f = arg;
	struct bytes left, payload;
	enum err e;

	buf_append(&f->rest, piece);
	left = buf_bytes(&f->rest);
	while ((e = delta_take_frame(&left, &f->crc, &payload)) == ERR_OK)
		if ((e = f->index == 0 ? take_delta_head(f, payload) : play_entries(f, payload)) != ERR_OK)
			return e;
	buf_consume(&f->rest, f->rest.size - left.size);
	return e == ERR_NOT_FOUND ? ERR_OK : refuse_played_file(f, e, "it was modified: a checksum is wrong");
}

static enum err end_played_delta(struct playing *f)
{
	struct playback *p = f->playback;
	const struct kv_meta *m;

	if (f->index != f->file->end.index)
		return refuse_played_file(f, ERR_DAMAGED, "it was truncated");
	if (f->kv == NULL)
		return ERR_OK;
	m = kv_meta(f->kv);
	if (m->applied_index == f->index &&
	    (!hash_equal(kv_state_hash(m), f->hash) || m->revision != f->file->end.revision)) {
		p->has_diverged = true;
		return refuse_played_file(
		    f, ERR_DAMAGED, "its entries do not produce the state hash that the cluster had");
	}
	p->reached = !p->is_at_goal ? f->file->end
				    : (struct backup_point){ m->applied_index, m->revision, f->time_ms,
					      entry_tag(m->applied_term, m->time_ms) };
	return ERR_OK;
}

/* A delta of another log gets no stand-in, because nothing tells which of the two logs is meant. */
static bool may_replace_delta(const struct playing *f, enum err e)
{
	return (e == ERR_DAMAGED || e == ERR_NOT_FOUND) && !f->is_of_other_log && !f->playback->has_diverged;
}

/* Plays a delta, or else another one that has the entry after `index`. If all fail, the error is that of the first. */
static enum err play_delta(struct playing *f, struct chain_file file, uint64_t index)
{
	struct playback *p = f->playback;
	struct target *t = p->inventory.target;
	enum err first, e;
	char *damage;

	f->file = &file;
	if (!may_replace_delta(f, first = play_file(f, put_delta_piece, end_played_delta)))
		return first;
	damage = xstrdup(buf_text(&t->why));
	while ((e = inventory_stand_in(&p->inventory, index, &file)) == ERR_OK) {
		f->index = f->crc = 0;
		if (!may_replace_delta(f, e = play_file(f, put_delta_piece, end_played_delta)))
			break;
	}
	if (e == ERR_OK && f->kv != NULL && p->on_remark != NULL) {
		(void)target_fail(t, e, "%s; using an overlapping incremental backup instead", damage);
		p->on_remark(p, buf_text(&t->why));
	} else if (e == ERR_NOT_FOUND) {
		e = target_fail(t, first, "%s", damage);
	}
	free(damage);
	return e;
}

void playback_announce(const struct playback *p, const struct chain_file *f)
{
	target_announce(p->inventory.target, chain_file_name(p->inventory.history, f).text, f->size);
}

enum err playback_deltas(struct playback *p, const struct chain_files *deltas, struct kv *kv)
{
	struct target *t = p->inventory.target;
	struct kv_changes *changes = kv_changes_new();
	const struct kv_meta *m = kv_meta(kv);
	enum err e = ERR_OK;

	kv_changes_set_fed(changes, false);
	for (size_t i = 0, ahead = 0; e == ERR_OK && i < deltas->count && !p->is_at_goal; i++) {
		struct playing f = { .playback = p,
			.link = { .index = m->applied_index, .tag = entry_tag(m->applied_term, m->time_ms) },
			.kv = kv,
			.changes = changes,
			.time_ms = p->reached.time_ms };

		for (; ahead < deltas->count && ahead < i + TARGET_AHEAD; ahead++)
			playback_announce(p, &deltas->list[ahead]);
		/* A stand-in may have gone beyond it. */
		if (deltas->list[i].end.index > p->reached.index)
			e = play_delta(&f, deltas->list[i], p->reached.index);
		buf_free(&f.result);
	}
	kv_changes_free(changes);
	if (e != ERR_OK)
		return target_fail(t, e, "%s; the last good point is %s", buf_text(&t->why),
		    chain_describe_point(p->reached).text);
	if (p->goal.time_ms != 0)
		p->reached.time_ms = p->goal.time_ms;
	return commit_played_state(p, kv);
}

enum err playback_scan(
    struct playback *p, const struct chain_file *delta, struct backup_point after, struct buf *stamps)
{
	struct playing f = { .playback = p,
		.link = after,
		.is_unlinked = after.time_ms == 0,
		.stamps = stamps,
		.last_index = delta->end.index };
	enum err e;

	p->is_scanning = true;
	e = play_delta(&f, *delta, after.index);
	p->is_scanning = false;
	return e;
}

const char *playback_caveat(const struct playback *p)
{
	return p->caveat[0] != '\0' ? p->caveat : NULL;
}
