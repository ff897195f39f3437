#include "worker/backup/upkeep.h"

#include <stdlib.h>
#include <sys/param.h>

#define FILE_WEIGHT ((uint64_t)64 * 1024) /* for its request */
#define ENTRY_WEIGHT 128 /* however well it was compressed */
#define PRUNED_FILES_MOST 200 /* in one call, during which no base can begin */

uint64_t upkeep_weigh(const struct chain_file *delta)
{
	return delta->size + FILE_WEIGHT + ENTRY_WEIGHT * delta->entries;
}

static void drop_cut_files(struct chain_files *files)
{
	size_t kept = 0;

	for (size_t i = 0; i < files->count; i++)
		if (!chain_file_is_cut(&files->list[i]))
			files->list[kept++] = files->list[i];
	files->count = kept;
}

static bool note_encrypted_name(void *arg, const char *name, uint64_t size)
{
	const char *suffix = strrchr(name, '.');

	(void)size;
	*(bool *)arg = suffix != NULL && strcmp(suffix, ".age") == 0;
	return true;
}

/* By its newest base. Shipping works without the right to list other histories. */
static bool has_encrypted_base(struct target *t, const char *folder)
{
	bool is_encrypted = false;

	(void)t->ops->list(
	    t, &(struct target_listing){ folder, "", note_encrypted_name, .arg = &is_encrypted });
	return is_encrypted;
}

/* The root itself has bases if the target ends with the name of a history. */
static bool has_encrypted_neighbour(
    struct target *t, const struct history_list *all, struct backup_history own)
{
	for (size_t i = 0; i < all->count; i++)
		if (!backup_history_equal(all->list[i], own) &&
		    has_encrypted_base(t, chain_folder(all->list[i], true).text))
			return true;
	return has_encrypted_base(t, "base/");
}

static enum err inspect_timelines(struct target *t, uint32_t keys, struct target_inspection *out)
{
	struct backup_history *h = &out->history;
	struct history_list all;
	const enum err e = inventory_histories(t, &all);

	for (size_t i = 0; i < all.count; i++)
		if (all.list[i].cluster == h->cluster)
			out->newest_timeline = MAX(out->newest_timeline, all.list[i].timeline);
	if (h->timeline == 0)
		h->timeline = out->newest_timeline;
	for (size_t i = 0; i < all.count; i++)
		if (all.list[i].cluster == h->cluster && all.list[i].timeline < h->timeline)
			out->older_timeline = MAX(out->older_timeline, all.list[i].timeline);
	out->is_beside_encrypted = e == ERR_OK && keys == 0 && has_encrypted_neighbour(t, &all, *h);
	free(all.list);
	return e;
}

static struct backup_point further_point(struct backup_point a, struct backup_point b)
{
	return b.index > a.index ? b : a;
}

static struct backup_point last_point_of(const struct chain_files *files)
{
	return files->count > 0 ? files->list[files->count - 1].end : (struct backup_point){ 0 };
}

static void note_joint_point(struct target_inspection *out, struct backup_point p)
{
	if (out->joint_count > 0 && out->joints[out->joint_count - 1].index == p.index)
		return;
	if (out->joint_count < UPKEEP_JOINT_POINTS_MOST)
		out->joints[out->joint_count++] = p;
	else
		out->has_more_joints = true;
}

static enum err inspect_newest_chain(
    const struct inventory *v, const struct chain_files *bases, uint32_t keys, struct target_inspection *out)
{
	const struct backup_goal newest = { 0 };
	size_t base = bases->count - 1;
	struct chain chain = { 0 };
	enum err e = inventory_chain(v, bases->list[base].end, newest, &chain);

	out->base = bases->list[base];
	out->oldest_base = bases->list[0].end;
	out->previous_base = bases->list[base - (base > 0)].end;
	out->point = chain.end;
	out->furthest = further_point(out->furthest, chain.stray.end);
	out->has_other_keys = out->base.keys != keys;
	if (chain.deltas.count > 0)
		note_joint_point(out, out->base.end);
	for (size_t i = 0; i < chain.deltas.count; i++) {
		if (i > 0 && chain.deltas.list[i].is_joint) {
			note_joint_point(out, chain.deltas.list[i - 1].end);
			note_joint_point(out, chain.deltas.list[i].end);
		}
		out->delta_bytes += chain.deltas.list[i].size;
		out->weight += upkeep_weigh(&chain.deltas.list[i]);
		out->has_other_keys |= chain.deltas.list[i].keys != keys;
	}
	/* To go on at a base that has overtaken the deltas would leave a gap before it. */
	while (e == ERR_OK && chain.deltas.count == 0 && base > 0)
		e = inventory_chain(v, bases->list[--base].end, newest, &chain);
	out->shipped = chain.end;
	out->point = further_point(out->point, chain.end);
	free(chain.deltas.list);
	return e;
}

/* The heartbeat comes first, because a later one could tell of files that the lists lack. Shipping works without the right to read it. */
static enum err inspect_history(struct target *t, uint32_t keys, struct target_inspection *out)
{
	const struct inventory v = { .target = t, .history = out->history };
	struct chain_files files = { 0 };
	enum err e;

	(void)heartbeat_read(&v, &out->heartbeat);
	e = inventory_bases(&v, &files);
	out->furthest = further_point(last_point_of(&files), out->heartbeat.complete);
	drop_cut_files(&files);
	if (e == ERR_OK && files.count > 0)
		e = inspect_newest_chain(&v, &files, keys, out);
	out->furthest = further_point(out->point, out->furthest);
	/* Behind a hole there may be entries of another log, although the chain ends on this one. */
	if (e == ERR_OK && (out->point.index == 0 || out->furthest.index > out->point.index)) {
		e = inventory_deltas(&v, out->furthest.index, &files);
		out->furthest = further_point(out->furthest, last_point_of(&files));
	}
	free(files.list);
	return e;
}

enum err upkeep_inspect(
    struct target *t, struct backup_history h, uint32_t keys, struct target_inspection *out)
{
	struct target_inspection older = { 0 };
	enum err e;

	*out = (struct target_inspection){ .history = h };
	if ((e = inspect_timelines(t, keys, out)) != ERR_OK || out->history.timeline == 0)
		return e;
	older.history = (struct backup_history){ h.cluster, out->older_timeline, "" };
	if (out->older_timeline != 0 && inspect_history(t, keys, &older) == ERR_OK)
		out->older_mark = older.furthest.index + older.heartbeat.sequence;
	e = inspect_history(t, keys, out);
	if (e == ERR_OK && out->base.is_encrypted && keys == 0)
		return target_fail(
		    t, ERR_CONFLICT, "its files are encrypted, but this node has no [backup] recipients");
	return e;
}

static enum err verify_beat(const struct inventory *v, struct beat *b)
{
	const struct backup_point end = b->heartbeat.complete;
	struct backup_point from = { .index = MAX(b->base, MIN(b->verified, end.index - 1)), .tag = end.tag };
	struct chain_files bases = { 0 };
	struct chain chain = { 0 };
	enum err e = inventory_bases(v, &bases);

	drop_cut_files(&bases);
	if (e == ERR_OK)
		e = inventory_chain(v, from, (struct backup_goal){ 0 }, &chain);
	b->is_founded = e == ERR_OK && last_point_of(&bases).index == b->base && bases.count > 0 &&
			bases.list[0].end.index == b->oldest_base && chain.end.index == end.index &&
			chain.end.tag == end.tag && chain.stray.end.index <= end.index;
	for (size_t i = 0; i < chain.deltas.count; i++)
		b->is_founded &= !chain.deltas.list[i].is_joint;
	if (bases.count > 0)
		b->has_cut_base = sizes_is_base_cut(&b->heartbeat.sizes, &bases.list[bases.count - 1]);
	free(bases.list);
	free(chain.deltas.list);
	if (b->is_founded)
		b->verified = end.index;
	return e;
}

enum err upkeep_beat(const struct inventory *v, struct beat *b)
{
	const enum err e = b->is_founded ? ERR_OK : verify_beat(v, b);

	return b->is_founded ? heartbeat_write(v, &b->heartbeat) : e;
}

/* A wrong clock may have dated a base. One of the future must not keep all later ones, and one of the past must not end all earlier ones.
 * One of the future cannot expose one of the past, so it takes two expired bases to end it. */
static size_t find_oldest_needed_base(const struct chain_files *bases, uint64_t now_ms, uint64_t retention_ms)
{
	uint64_t needed_ms = 0;
	size_t needed = 0;
	bool follows_future = false;

	for (size_t i = 0; i < bases->count; i++) {
		const uint64_t time_ms = bases->list[i].end.time_ms;
		const bool is_future = time_ms > now_ms + retention_ms;

		follows_future |= is_future;
		if (chain_file_is_cut(&bases->list[i]) || is_future || time_ms < needed_ms)
			continue;
		if (time_ms + retention_ms > now_ms)
			break;
		needed = follows_future ? needed : i;
		needed_ms = time_ms;
		follows_future = false;
	}
	return needed;
}

enum err upkeep_prune(const struct inventory *v, uint64_t now_ms, uint64_t retention_ms, struct pruning *out)
{
	struct chain_files files = { 0 };
	enum err e = inventory_bases(v, &files);
	const size_t needed = find_oldest_needed_base(&files, now_ms, retention_ms);

	out->newest_base = files.count > 0 ? files.list[files.count - 1].end.index : 0;
	out->oldest_base = needed > 0 ? files.list[needed].end : (struct backup_point){ 0 };
	/* Bases go first, so that none is ever left with a hole in its chain. */
	if (needed > 0)
		files.count = needed;
	else if (e == ERR_OK && files.count > 0 && files.list[0].end.time_ms + retention_ms <= now_ms)
		e = inventory_old_deltas(v, files.list[0].end.index, PRUNED_FILES_MOST, &files);
	else
		files.count = 0;
	for (size_t i = 0; e == ERR_OK && i < files.count; i++) {
		const struct chain_text name = chain_file_name(v->history, &files.list[i]);

		e = v->target->ops->remove(v->target, name.text);
	}
	out->has_more = e == ERR_OK && (needed > 0 || files.count == PRUNED_FILES_MOST);
	free(files.list);
	return e;
}
