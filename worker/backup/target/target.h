#ifndef WORKER_BACKUP_TARGET_TARGET_H
#define WORKER_BACKUP_TARGET_TARGET_H

#include "common/buf.h"
#include "common/err.h"

/*
 * The place to which a cluster ships its backup. A name is a path below the target's root. A file appears whole. To write its name again
 * replaces it whole, also if two nodes do so at once, and a read that succeeds has given the bytes of one of them.
 * All calls block, and one thread at a time makes them. They log nothing, and explain an error in `why`. That is ERR_NOT_FOUND if a
 * file is missing, ERR_PERMISSION, ERR_FULL if too little would stay free, or else ERR_IO.
 */
struct target {
	const struct target_ops *ops;
	struct buf why;
	const char *
	    data_dir; /* of the node that ships; borrowed, and set before the first call. NULL: there is none */
	_Atomic uint64_t progress; /* rises while calls get on; for any thread */
	_Atomic uint64_t spared_bytes; /* any thread sets it: a directory leaves this much more free */
	_Atomic bool is_hurried; /* any thread sets it: calls give up on a silent server in seconds */
	/* An answer has named a version or a delete marker, so a removal may free nothing; for any thread. */
	_Atomic bool shows_versions;
};

/* How many announced files a target remembers. */
#define TARGET_AHEAD 32

/* Takes a stream piece by piece. An error ends the stream, and is returned to whoever began it. It must not call the target. */
struct sink {
	enum err (*put)(void *arg, struct bytes piece);
	void *arg;
};

struct target_listing {
	const char *folder; /* ends with a slash, or is "" for the root */
	const char *after; /* only higher names; may be empty */
	bool (*visit)(
	    void *arg, const char *name, uint64_t size); /* false ends the list; must not call the target */
	void *arg;
	bool of_folders; /* it visits only the folders right in `folder`, without their last slashes */
};

struct target_ops {
	/* Visits the files at any depth, in the order of their names. A missing folder is empty. */
	enum err (*list)(struct target *, const struct target_listing *l);
	enum err (*read)(struct target *, const char *name, struct sink to);
	/* One file at a time is written. It is visible and durable after finish(). Call abandon() after any error. */
	enum err (*begin)(struct target *, const char *name);
	enum err (*append)(struct target *, struct bytes piece);
	enum err (*finish)(struct target *);
	void (*abandon)(struct target *);
	/* A missing file is no error. */
	enum err (*remove)(struct target *, const char *name);
	void (*close)(struct target *);
	/* These may be NULL. Call them by the functions below. */
	void (*announce)(struct target *, const char *name, uint64_t size);
	enum err (*list_deleted)(struct target *, const struct target_listing *l);
};

/*
 * Says that a file of this size will be read soon, after those that were announced before, so that the target may fetch it early. It does not
 * block. Announce at most TARGET_AHEAD files that have not been read, or the target forgets the oldest. It does no harm to repeat an
 * announcement, to give a wrong size, or to read other files. The read may give an earlier content, so announce no file that gets rewritten.
 */
void target_announce(struct target *t, const char *name, uint64_t size);
/*
 * Visits the files that a delete marker hides, in the order of their names, with the size 0. The folder may be any beginning of their names.
 * With `of_folders` it visits those that have any version, in any order and perhaps again. Some servers list no folder that has only delete markers.
 * A target that keeps no versions, or does not let us list them, has none. So only a failure that may pass is an error. It may change t->why.
 */
enum err target_list_deleted(struct target *t, const struct target_listing *l);

/* Replaces t->why, which may be among the arguments. Returns `e`. */
enum err target_fail(struct target *t, enum err e, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Accepts NULL. */
void target_close(struct target *t);

#endif
