#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/dice.h"
#include "tests/sim/names.h"
#include "tests/sim/sim_disk.h"

/* A change of names that no sync of its directory covers yet. */
struct change {
	char *removed; /* or NULL */
	char *added; /* or NULL */
	struct inode *inode;
};

struct spot {
	struct inode *inode; /* NULL: there is none */
	uint64_t offset;
	enum spot_kind kind;
	bool was_read;
};

struct sim_disk {
	struct disk disk;
	struct random dice;
	struct names now, durable;
	struct change *changes;
	size_t change_count, change_cap;
	uint64_t fuse; /* calls until it dies; 0: none */
	uint64_t error; /* calls until one fails; 0: none */
	struct mishap mishap;
	bool dead, failed, lies, lies_about_values;
	struct inode *flipped; /* or NULL; and where */
	uint64_t flipped_at;
	uint8_t flipped_bit;
	struct spot spot;
	enum value_mishap value_mishap;
	uint64_t value_calls; /* until it happens; 0: never */
	uint64_t misses; /* in a million */
	uint64_t free; /* UINT64_MAX: no end to it */
	struct sim_disk_counts counts;
};

struct sim_file {
	struct disk_file file;
	struct inode *inode;
	bool of_window, of_state;
};

static struct sim_disk *disk_of(struct disk *d)
{
	return (struct sim_disk *)d;
}

static struct inode *inode_of(struct disk_file *f)
{
	return ((struct sim_file *)f)->inode;
}

static void apply_change(struct names *names, const struct change *c)
{
	if (c->removed != NULL)
		names_remove(names, c->removed);
	if (c->added != NULL)
		names_add(names, c->added, c->inode);
}

static void forget_change(struct change *c)
{
	free(c->removed);
	free(c->added);
	inode_unref(c->inode);
}

static void change_names(struct sim_disk *d, const char *removed, const char *added, struct inode *inode)
{
	struct change c = { removed == NULL ? NULL : xstrdup(removed), added == NULL ? NULL : xstrdup(added),
		inode_ref(inode) };

	apply_change(&d->now, &c);
	if (d->change_count == d->change_cap) {
		d->change_cap = d->change_cap == 0 ? 16 : d->change_cap * 2;
		d->changes = xreallocarray(d->changes, d->change_cap, sizeof(*d->changes));
	}
	d->changes[d->change_count++] = c;
}

/* ---- calls ---- */

/* What a changing call may still do. FAILED has no effect either, but the disk lives. */
enum strength { WHOLE, HALF, FAILED, NOTHING };

static enum strength strength(struct sim_disk *d)
{
	if (d->dead)
		return NOTHING;
	if (d->error > 0 && --d->error == 0) {
		d->failed = true;
		return FAILED;
	}
	if (d->fuse == 0 || --d->fuse > 0)
		return WHOLE;
	d->dead = true;
	return HALF;
}

static bool is_of_window(const char *path)
{
	return strncmp(path, SIM_DISK_WINDOW, strlen(SIM_DISK_WINDOW)) == 0;
}

static bool is_of_state(const char *path)
{
	return strncmp(path, SIM_DISK_STATE, strlen(SIM_DISK_STATE)) == 0;
}

/* `s` is what the fuse and the error have made of the call. */
static enum strength strength_for_values(struct sim_disk *d, bool of_state, enum strength s)
{
	if (!of_state)
		return s;
	if (s == WHOLE && d->value_calls > 0 && --d->value_calls == 0) {
		d->dead = d->value_mishap == VALUE_CALL_DIES;
		d->failed |= d->value_mishap == VALUE_CALL_FAILS;
		s = d->dead ? HALF : d->value_mishap == VALUE_CALL_FAILS ? FAILED : WHOLE;
	}
	d->counts.values.deaths += s == HALF;
	d->counts.values.errors += s == FAILED;
	return s;
}

static enum strength strength_for(struct sim_disk *d, bool of_window, enum window_call call)
{
	struct mishap *m = &d->mishap;

	if (d->dead || !of_window)
		return strength(d);
	if (m->calls == 0 || m->call != call || --m->calls > 0)
		return WHOLE;
	d->dead = m->error == ERR_OK;
	d->failed = d->failed || call == CALL_REMOVE;
	m->happened(m);
	return HALF;
}

static enum strength strength_at(struct sim_disk *d, const char *path, enum window_call call)
{
	return strength_for_values(d, is_of_state(path), strength_for(d, is_of_window(path), call));
}

/* A call that cannot have half an effect has it or not. */
static bool takes_effect(struct sim_disk *d, enum strength s)
{
	return s == WHOLE || (s == HALF && dice_chance(&d->dice, 500000));
}

static enum err outcome(const struct sim_disk *d, enum strength s)
{
	if (s == HALF && !d->dead)
		return d->mishap.error;
	return s == WHOLE ? ERR_OK : ERR_IO;
}

bool sim_disk_changes(struct disk *disk, enum err *e)
{
	struct sim_disk *d = disk_of(disk);
	enum strength s = strength(d);

	*e = outcome(d, s);
	return takes_effect(d, s);
}

static enum err sim_open(struct disk *disk, const char *path, enum disk_open how, struct disk_file **out)
{
	struct sim_disk *d = disk_of(disk);
	struct name *name = names_find(&d->now, path);
	struct inode *inode = NULL;
	enum strength s = WHOLE;
	struct sim_file *f;

	if (d->dead)
		return ERR_IO;
	if (how == DISK_CREATE) {
		if (name != NULL)
			return ERR_EXISTS;
		if (!names_have_parent(&d->now, path))
			return ERR_NOT_FOUND;
		if (takes_effect(d, s = strength_at(d, path, CALL_CREATE)))
			change_names(d, NULL, path, inode = xcalloc(1, sizeof(*inode)));
		if (s != WHOLE)
			return outcome(d, s);
	} else {
		if (name == NULL || name->inode == NULL)
			return ERR_NOT_FOUND;
		inode = name->inode;
	}
	f = xcalloc(1, sizeof(*f));
	f->file.disk = disk;
	f->inode = inode_ref(inode);
	f->of_window = is_of_window(path);
	f->of_state = is_of_state(path);
	*out = &f->file;
	return ERR_OK;
}

static void sim_close(struct disk_file *f)
{
	inode_unref(inode_of(f));
	free(f);
}

static enum err meet_spot(struct disk_file *f, uint64_t offset, uint8_t *to, size_t size, bool past_cache)
{
	struct spot *s = &disk_of(f->disk)->spot;

	if (s->inode != inode_of(f) || s->offset < offset || s->offset >= offset + size ||
	    (s->kind == SPOT_BEHIND_CACHE && !past_cache))
		return ERR_OK;
	s->was_read = true;
	to[s->offset - offset] ^= (uint8_t)(1u << s->offset % 7);
	return s->kind == SPOT_UNREADABLE ? ERR_IO : ERR_OK;
}

static enum err read_content(struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got)
{
	const struct buf *content = &inode_of(f)->content;
	struct sim_disk *d = disk_of(f->disk);

	*got = 0;
	if (d->dead)
		return ERR_IO;
	if (offset < content->size) {
		*got = content->size - (size_t)offset < size ? content->size - (size_t)offset : size;
		memcpy(to, content->data + offset, *got);
	}
	if (*got == 0 || !((struct sim_file *)f)->of_window || strength_for(d, true, CALL_READ) == WHOLE)
		return ERR_OK;
	((uint8_t *)to)[random_below(&d->dice, *got)] ^= 1;
	return d->mishap.error == ERR_IO ? ERR_IO : ERR_OK;
}

static enum err sim_read(struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got)
{
	enum err e = read_content(f, offset, to, size, got);

	return e != ERR_OK ? e : meet_spot(f, offset, to, *got, false);
}

static enum err sim_read_device(struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got)
{
	enum err e = read_content(f, offset, to, size, got);

	return e != ERR_OK ? e : meet_spot(f, offset, to, *got, true);
}

/* After a miss the buffer may hold anything. */
static bool sim_read_cached(struct disk_file *f, uint64_t offset, void *to, size_t size)
{
	struct sim_disk *d = disk_of(f->disk);
	size_t got;

	if (!dice_chance(&d->dice, d->misses))
		return sim_read(f, offset, to, size, &got) == ERR_OK && got == size;
	d->counts.values.misses++;
	memset(to, '?', size);
	return false;
}

/* False: there is no room for it. */
static bool take_room(struct sim_disk *d, const struct inode *i, uint64_t size)
{
	uint64_t more = size > i->content.size ? size - i->content.size : 0;

	if (d->free == UINT64_MAX)
		return true;
	if (more > d->free)
		return false;
	d->free -= more;
	return true;
}

static void give_room(struct sim_disk *d, uint64_t bytes)
{
	if (d->free != UINT64_MAX)
		d->free += bytes;
}

static void fail_behind_cache(struct sim_disk *d, struct inode *i, bool of_state)
{
	inode_fail_sync(i);
	i->unreported = true;
	d->counts.values.writebacks += of_state;
}

static enum err sim_write(struct disk_file *f, uint64_t offset, struct bytes from)
{
	struct sim_disk *d = disk_of(f->disk);
	const struct sim_file *file = (struct sim_file *)f;
	bool is_lost = file->of_state && d->value_calls == 1 && d->value_mishap >= VALUE_WRITE_IS_LOST;
	enum strength s;

	if (!d->dead && !take_room(d, inode_of(f), offset + from.size)) {
		d->counts.values.no_space += file->of_state;
		return ERR_NO_SPACE;
	}
	s = strength_for_values(d, file->of_state, strength_for(d, file->of_window, CALL_WRITE));
	if (s == HALF)
		from.size = inode_torn_size(&d->dice, offset, from.size);
	if (s == WHOLE || s == HALF)
		inode_write(inode_of(f), offset, from);
	if (s == WHOLE && is_lost) {
		fail_behind_cache(d, inode_of(f), true);
		d->dead = d->value_mishap == VALUE_WRITE_IS_LOST_UNSEEN;
	}
	return outcome(d, s);
}

static enum err sim_sync(struct disk_file *f)
{
	struct sim_disk *d = disk_of(f->disk);
	bool of_state = ((struct sim_file *)f)->of_state;
	enum strength s = strength_for_values(d, of_state, strength(d));

	if (s == WHOLE && inode_of(f)->unreported) {
		inode_of(f)->unreported = false;
		sim_disk_report_failure(f->disk);
		s = FAILED;
	}
	if (s == FAILED)
		inode_fail_sync(inode_of(f));
	else if (takes_effect(d, s) && !d->lies && !(of_state && d->lies_about_values))
		inode_sync(inode_of(f));
	return outcome(d, s);
}

static enum err sim_size(struct disk_file *f, uint64_t *out)
{
	*out = inode_of(f)->content.size;
	return disk_of(f->disk)->dead ? ERR_IO : ERR_OK;
}

static enum err sim_resize(struct disk_file *f, uint64_t size)
{
	struct sim_disk *d = disk_of(f->disk);
	struct inode *i = inode_of(f);

	if (d->dead)
		return ERR_IO;
	if (!take_room(d, i, size))
		return ERR_NO_SPACE;
	give_room(d, size < i->content.size ? i->content.size - size : 0);
	d->counts.values.cuts += ((struct sim_file *)f)->of_state;
	inode_resize(i, size);
	return ERR_OK;
}

static enum err sim_space(struct disk *disk, uint64_t *out)
{
	struct sim_disk *d = disk_of(disk);

	*out = d->free == UINT64_MAX ? UINT64_MAX / 2 : d->free;
	return d->dead ? ERR_IO : ERR_OK;
}

static enum err sim_drop_cache(struct disk_file *f)
{
	inode_drop_clean(inode_of(f));
	return disk_of(f->disk)->dead ? ERR_IO : ERR_OK;
}

static enum err add_name(struct disk *disk, const char *from, const char *to, bool keeps_old)
{
	struct sim_disk *d = disk_of(disk);
	struct name *name = names_find(&d->now, from);
	enum strength s;

	if (d->dead)
		return ERR_IO;
	if (name == NULL)
		return ERR_NOT_FOUND;
	assert(name->inode != NULL); /* nobody renames a directory */
	if (takes_effect(d, s = strength(d))) {
		const struct name *replaced = is_of_state(to) ? names_find(&d->now, to) : NULL;

		give_room(d, replaced == NULL ? 0 : replaced->inode->content.size);
		change_names(d, keeps_old ? NULL : from, to, name->inode);
	}
	return outcome(d, s);
}

static enum err sim_rename(struct disk *disk, const char *from, const char *to)
{
	return add_name(disk, from, to, false);
}

static enum err sim_link(struct disk *disk, const char *from, const char *to)
{
	return add_name(disk, from, to, true);
}

static enum err sim_unlink(struct disk *disk, const char *path)
{
	struct sim_disk *d = disk_of(disk);
	const struct name *name;
	enum strength s;

	if (d->dead)
		return ERR_IO;
	if ((name = names_find(&d->now, path)) == NULL)
		return ERR_NOT_FOUND;
	if (takes_effect(d, s = strength_at(d, path, CALL_REMOVE))) {
		give_room(d, name->inode == NULL ? 0 : name->inode->content.size);
		d->counts.values.removals += is_of_state(path) && name->inode != NULL;
		change_names(d, path, NULL, NULL);
	}
	return outcome(d, s);
}

static enum err sim_make_dir(struct disk *disk, const char *path)
{
	struct sim_disk *d = disk_of(disk);
	enum strength s;

	if (d->dead)
		return ERR_IO;
	if (names_find(&d->now, path) != NULL)
		return ERR_OK;
	if (!names_have_parent(&d->now, path))
		return ERR_NOT_FOUND;
	if (takes_effect(d, s = strength_at(d, path, CALL_CREATE)))
		change_names(d, NULL, path, NULL);
	return outcome(d, s);
}

static bool change_in(const struct change *c, const char *dir)
{
	return path_lies_in(c->added != NULL ? c->added : c->removed, dir);
}

static enum err sim_sync_dir(struct disk *disk, const char *path)
{
	struct sim_disk *d = disk_of(disk);
	size_t left = 0;
	enum strength s;

	if (d->dead)
		return ERR_IO;
	if (!names_have_dir(&d->now, path))
		return ERR_NOT_FOUND;
	if (takes_effect(d, s = strength_at(d, path, CALL_REMOVE)) && !d->lies) {
		for (size_t n = 0; n < d->change_count; n++) {
			if (!change_in(&d->changes[n], path)) {
				d->changes[left++] = d->changes[n];
				continue;
			}
			apply_change(&d->durable, &d->changes[n]);
			forget_change(&d->changes[n]);
		}
		d->change_count = left;
	}
	return outcome(d, s);
}

static enum err sim_list(
    struct disk *disk, const char *path, void (*visit)(void *arg, const char *name), void *arg)
{
	struct sim_disk *d = disk_of(disk);
	struct names copy = { 0 };

	if (d->dead)
		return ERR_IO;
	if (!names_have_dir(&d->now, path))
		return ERR_NOT_FOUND;
	/* The visitor may unlink. */
	for (size_t n = 0; n < d->now.count; n++)
		if (path_lies_in(d->now.list[n].path, path))
			names_add(&copy, d->now.list[n].path, NULL);
	for (size_t n = 0; n < copy.count; n++)
		visit(arg, copy.list[n].path + (path[0] == '\0' ? 0 : strlen(path) + 1));
	names_fini(&copy);
	return ERR_OK;
}

static const struct disk_ops sim_ops = {
	.open = sim_open,
	.close = sim_close,
	.read = sim_read,
	.write = sim_write,
	.sync = sim_sync,
	.size = sim_size,
	.resize = sim_resize,
	.drop_cache = sim_drop_cache,
	.rename = sim_rename,
	.link = sim_link,
	.unlink = sim_unlink,
	.make_dir = sim_make_dir,
	.sync_dir = sim_sync_dir,
	.list = sim_list,
	.space = sim_space,
	.read_cached = sim_read_cached,
	.read_device = sim_read_device,
};

/* ---- power ---- */

static void lose_changes(struct sim_disk *d, enum loss loss)
{
	size_t beginning = (size_t)random_below(&d->dice, d->change_count + 1);

	for (size_t n = 0; n < d->change_count; n++) {
		if (loss == LOSE_NOTHING || (loss == KEEP_BEGINNING && n < beginning) ||
		    (loss >= KEEP_SOME && dice_chance(&d->dice, 500000)))
			apply_change(&d->durable, &d->changes[n]);
		else
			d->counts.names_lost++;
		forget_change(&d->changes[n]);
	}
	d->change_count = 0;
}

static void lose_power(struct sim_disk *d)
{
	lose_changes(d, (enum loss)random_below(&d->dice, LOSSES));
	names_remove_orphans(&d->durable);
	names_fini(&d->now);
	for (size_t n = 0; n < d->durable.count; n++) {
		const struct name *name = &d->durable.list[n];

		names_add(&d->now, name->path, name->inode);
		d->counts.values.unsynced +=
		    name->inode != NULL && name->inode->count > 0 && is_of_state(name->path);
		if (name->inode != NULL && name->inode->count > 0)
			inode_lose_power(name->inode, &d->dice, (enum loss)random_below(&d->dice, LOSSES),
			    &d->counts.writes);
	}
}

void sim_disk_revive(struct disk *disk, bool power_lost)
{
	struct sim_disk *d = disk_of(disk);

	if (power_lost)
		lose_power(d);
	d->dead = d->failed = false;
	d->fuse = d->error = 0;
}

/* ---- life ---- */

struct disk *sim_disk_new(uint64_t seed)
{
	struct sim_disk *d = xcalloc(1, sizeof(*d));

	d->disk.ops = &sim_ops;
	d->dice.state = seed;
	d->free = UINT64_MAX;
	return &d->disk;
}

struct disk *sim_disk_copy(const struct disk *disk, uint64_t seed)
{
	const struct names *names = &((const struct sim_disk *)disk)->now;
	struct disk *copy = sim_disk_new(seed);

	for (size_t n = 0; n < names->count; n++) {
		struct inode *inode = NULL;

		if (names->list[n].inode != NULL) {
			inode = xcalloc(1, sizeof(*inode));
			buf_append(&inode->content, buf_bytes(&names->list[n].inode->content));
		}
		names_add(&disk_of(copy)->now, names->list[n].path, inode);
		names_add(&disk_of(copy)->durable, names->list[n].path, inode);
	}
	return copy;
}

void sim_disk_free(struct disk *disk)
{
	struct sim_disk *d = disk_of(disk);

	if (d == NULL)
		return;
	for (size_t n = 0; n < d->change_count; n++)
		forget_change(&d->changes[n]);
	names_fini(&d->now);
	names_fini(&d->durable);
	free(d->changes);
	inode_unref(d->flipped);
	inode_unref(d->spot.inode);
	free(d);
}

void sim_disk_set_fuse(struct disk *d, uint64_t calls)
{
	disk_of(d)->fuse = calls;
}

void sim_disk_set_error(struct disk *d, uint64_t calls)
{
	disk_of(d)->error = calls;
}

void sim_disk_fail_writeback(struct disk *disk)
{
	struct sim_disk *d = disk_of(disk);

	for (size_t n = 0; n < d->now.count; n++) {
		struct inode *i = d->now.list[n].inode;

		if (i != NULL && inode_volatile(i) > 0)
			fail_behind_cache(d, i, is_of_state(d->now.list[n].path));
	}
}

void sim_disk_report_failure(struct disk *d)
{
	disk_of(d)->failed = true;
}

bool sim_disk_failed(const struct disk *d)
{
	return ((const struct sim_disk *)d)->failed;
}

static void flip(struct sim_disk *d)
{
	d->flipped->content.data[d->flipped_at] ^= d->flipped_bit;
}

bool sim_disk_flip(struct disk *disk)
{
	struct sim_disk *d = disk_of(disk);
	uint64_t first = random_next(&d->dice);

	sim_disk_unflip(disk);
	for (size_t n = 0; n < d->now.count; n++) {
		const struct name *name = &d->now.list[(first + n) % d->now.count];
		struct inode *i = name->inode;
		uint64_t most =
		    i == NULL || is_of_state(name->path) || is_of_window(name->path) ? 0 : inode_proved(i);

		if (most == 0)
			continue;
		d->flipped = inode_ref(i);
		d->flipped_at = random_below(&d->dice, most);
		d->flipped_bit = (uint8_t)(1u << random_below(&d->dice, 8));
		flip(d);
		return true;
	}
	return false;
}

bool sim_disk_unflip(struct disk *disk)
{
	struct sim_disk *d = disk_of(disk);

	if (d->flipped == NULL)
		return false;
	flip(d);
	sim_disk_unflip_never(disk);
	return true;
}

void sim_disk_unflip_never(struct disk *disk)
{
	inode_unref(disk_of(disk)->flipped);
	disk_of(disk)->flipped = NULL;
}

void sim_disk_set_mishap(struct disk *d, struct mishap m)
{
	disk_of(d)->mishap = m;
}

static const struct name *any_window_file(struct sim_disk *d)
{
	const struct name *chosen = NULL;
	uint64_t seen = 0;

	for (size_t n = 0; n < d->now.count; n++)
		if (path_lies_in(d->now.list[n].path, SIM_DISK_WINDOW) && random_below(&d->dice, ++seen) == 0)
			chosen = &d->now.list[n];
	return chosen;
}

bool sim_disk_damage_window(struct disk *disk)
{
	struct sim_disk *d = disk_of(disk);
	const struct name *name = any_window_file(d);
	uint64_t how = random_below(&d->dice, 4), at;

	if (name == NULL)
		return false;
	inode_drop_clean(name->inode);
	if (how == 0 || name->inode->content.size == 0) {
		change_names(d, name->path, NULL, NULL);
		return true;
	}
	inode_sync(name->inode);
	at = random_below(&d->dice, name->inode->content.size);
	if (how == 1)
		inode_resize(name->inode, at);
	else
		name->inode->content.data[at] ^= (uint8_t)dice_between(&d->dice, 1, 255);
	return true;
}

void sim_disk_set_value_mishap(struct disk *d, enum value_mishap kind, uint64_t calls)
{
	disk_of(d)->value_mishap = kind;
	disk_of(d)->value_calls = calls;
}

void sim_disk_set_misses(struct disk *d, uint64_t in_million)
{
	disk_of(d)->misses = in_million;
}

void sim_disk_set_spot(struct disk *disk, const char *path, uint64_t offset, enum spot_kind kind)
{
	struct sim_disk *d = disk_of(disk);

	sim_disk_mend_spot(disk);
	d->spot = (struct spot){ inode_ref(names_find(&d->now, path)->inode), offset, kind, false };
}

bool sim_disk_spot_was_read(const struct disk *d)
{
	return ((const struct sim_disk *)d)->spot.was_read;
}

bool sim_disk_has_spot(const struct disk *disk, const char *path)
{
	const struct sim_disk *d = (const struct sim_disk *)disk;
	const struct name *name = names_find(&d->now, path);

	return name != NULL && name->inode == d->spot.inode;
}

void sim_disk_mend_spot(struct disk *d)
{
	inode_unref(disk_of(d)->spot.inode);
	disk_of(d)->spot = (struct spot){ 0 };
}

struct bytes sim_disk_peek(const struct disk *disk, const char *path)
{
	const struct sim_disk *d = (const struct sim_disk *)disk;
	const struct name *now = names_find(&d->now, path), *durable = names_find(&d->durable, path);

	if (now == NULL || durable == NULL || now->inode != durable->inode)
		return (struct bytes){ NULL, 0 };
	return bytes_of(now->inode->content.data, (size_t)inode_durable(now->inode));
}

void sim_disk_die(struct disk *d)
{
	disk_of(d)->dead = true;
}

void sim_disk_set_free(struct disk *d, uint64_t bytes)
{
	disk_of(d)->free = bytes;
}

bool sim_disk_dead(const struct disk *d)
{
	return ((const struct sim_disk *)d)->dead;
}

void sim_disk_lie(struct disk *d)
{
	disk_of(d)->lies = true;
}

void sim_disk_lie_about_values(struct disk *d)
{
	disk_of(d)->lies_about_values = true;
}

uint64_t sim_disk_volatile(const struct disk *disk)
{
	const struct sim_disk *d = (const struct sim_disk *)disk;
	uint64_t bytes = 0;

	for (size_t n = 0; n < d->now.count; n++)
		if (d->now.list[n].inode != NULL)
			bytes += inode_volatile(d->now.list[n].inode);
	return bytes;
}

const struct sim_disk_counts *sim_disk_counts(const struct disk *d)
{
	return &((const struct sim_disk *)d)->counts;
}
