#ifndef TESTS_SIM_SIM_DISK_H
#define TESTS_SIM_SIM_DISK_H

#include "common/os/disk.h"
#include "tests/sim/inode.h"

/*
 * A disk in memory that remembers what was not synced: writes since their file's last sync, and names (created,
 * renamed, unlinked) since their directory's. When the process dies the page cache stays, and what was not synced
 * is still only there; when power goes, any part of it may be gone: all, none, a beginning with its last write torn,
 * some writes, some sectors; and of the names likewise.
 *
 * A fuse makes it die in the middle of a later call: that call has half its effect, and from there on everything
 * is ERR_IO, until the disk is started again.
 *
 * Writes also fail behind the page cache. They stay readable until a start drops the cache, and only the next sync says so.
 */
struct sim_disk_counts {
	struct loss_counts writes;
	uint64_t names_lost;
	/* What has happened to value files: */
	struct {
		uint64_t deaths, errors, writebacks, no_space, unsynced, cuts, removals, misses;
	} values;
};

struct disk *sim_disk_new(uint64_t seed);
/* As a process would find it that starts after this one was killed now; all of it is durable. */
struct disk *sim_disk_copy(const struct disk *d, uint64_t seed);
/* Accepts NULL. No file may be open. */
void sim_disk_free(struct disk *d);

/* Dies in the `calls`-th changing call from now on. */
void sim_disk_set_fuse(struct disk *d, uint64_t calls);
/* Fails the `calls`-th changing call from now on, without an effect, and works again after it; 0: none. What a failed
 * sync should have made durable stays readable, and no later sync makes it durable: Linux takes it for clean then. */
void sim_disk_set_error(struct disk *d, uint64_t calls);
/* All writes that no sync covers fail in the background. They stay readable until the cache is dropped, and never become
 * durable. The next sync of each of their files fails. */
void sim_disk_fail_writeback(struct disk *d);
/* A call that does not lie on this disk has failed. */
void sim_disk_report_failure(struct disk *d);
/* A call failed since it was started. */
bool sim_disk_failed(const struct disk *d);
/* Dies now: nothing has an effect any more. */
void sim_disk_die(struct disk *d);
bool sim_disk_dead(const struct disk *d);
/* Lives again, for the next life of its node, after a loss of power or only of the process. All files are closed. */
void sim_disk_revive(struct disk *d, bool power_lost);

/* A change that does not lie on this disk, but dies and fails like one that does: true when it takes place; *e is what
 * the caller is told. */
bool sim_disk_changes(struct disk *d, enum err *e);

/* Flips one bit of what lies before the last two syncs of some file, where a reader can tell it from a tail that was
 * never whole. Files of values and of the window have damage of their own. False when there is none. */
bool sim_disk_flip(struct disk *d);
/* Flips it back; false when none is. */
bool sim_disk_unflip(struct disk *d);
/* It does no harm: it stays as it is. */
void sim_disk_unflip_never(struct disk *d);

/* Calls on the files in this directory do not count for the fuse and the error above. There are so many that they would
 * draw those away from the log. They have mishaps of their own. */
#define SIM_DISK_WINDOW "window"

/* Creating includes the directory. Removing includes its sync. */
enum window_call { CALL_CREATE, CALL_WRITE, CALL_REMOVE, CALL_READ, WINDOW_CALLS };

struct mishap {
	enum window_call call;
	uint64_t calls; /* it happens in this one of that kind, from now on and across restarts; 0: never */
	/* The call fails with this, after half its effect. Only a failed removal counts for sim_disk_failed(). ERR_OK: the
	 * disk dies instead. A read fails only with ERR_IO; for another error it returns a wrong bit. */
	enum err error;
	void (*happened)(const struct mishap *m);
	void *arg;
};

void sim_disk_set_mishap(struct disk *d, struct mishap m);
/* Removes a window file, cuts it short, or flips bits in it. False when there is none. No file may be open. */
bool sim_disk_damage_window(struct disk *d);

/* The name of each state's directory begins with this. The files in them are value files. */
#define SIM_DISK_STATE "state."

enum value_mishap {
	VALUE_CALL_DIES,
	VALUE_CALL_FAILS,
	VALUE_WRITE_IS_LOST, /* behind the cache, and the next sync says so */
	VALUE_WRITE_IS_LOST_UNSEEN, /* and the disk dies before that sync */
	VALUE_MISHAPS
};

/* It happens in the `calls`-th changing call on these directories and files, also across restarts; 0: never. A write is
 * lost only if that call is one. The fuse and the error count these calls too, but seldom meet them. */
void sim_disk_set_value_mishap(struct disk *d, enum value_mishap kind, uint64_t calls);

/* So many of a million reads find that their bytes are not cached. */
void sim_disk_set_misses(struct disk *d, uint64_t in_million);

enum spot_kind {
	SPOT_FLIPPED, /* reads return a wrong bit */
	SPOT_BEHIND_CACHE, /* only those past the cache do */
	SPOT_UNREADABLE, /* reads fail */
	SPOT_KINDS
};

/* One byte of this file goes bad, in place of any other. Copies of the disk and sim_disk_peek() do not see it. */
void sim_disk_set_spot(struct disk *d, const char *path, uint64_t offset, enum spot_kind kind);
/* Has a read met that byte? */
bool sim_disk_spot_was_read(const struct disk *d);
/* Is the bad byte in the file with this name? */
bool sim_disk_has_spot(const struct disk *d, const char *path);
void sim_disk_mend_spot(struct disk *d);

/* The beginning of a file that no loss of power can take, also on a dead disk. Valid until the next call that changes it. */
struct bytes sim_disk_peek(const struct disk *d, const char *path);

/* Somebody else fills the filesystem: so many bytes are left for files to grow by; UINT64_MAX: no end to it, as at
 * first. */
void sim_disk_set_free(struct disk *d, uint64_t bytes);

/* For the control of the simulator itself: from now on a sync is a lie. */
void sim_disk_lie(struct disk *d);
/* The same, but only for value files. */
void sim_disk_lie_about_values(struct disk *d);
/* Bytes written and not synced. */
uint64_t sim_disk_volatile(const struct disk *d);
const struct sim_disk_counts *sim_disk_counts(const struct disk *d);

#endif
