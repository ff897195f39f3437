#ifndef LAUNCHER_MEMBER_DIR_H
#define LAUNCHER_MEMBER_DIR_H

/* etcd's data directory. The node's own lies below member/, because installers copy and remove only that. */
#define MEMBER_DIR_NODE "member/holdfast"

/* Creates the directory and its guard (common/format/etcd_guard.h), durably. Returns false and changes nothing if it has data of
 * etcd that must be taken over first. `wal_path` is --wal-dir, or NULL. With `joins` the node will found no cluster, and with
 * `restores` no empty one. */
bool member_dir_claim(const char *path, const char *wal_path, bool joins, bool restores);
/* Changes nothing. Logs why, and returns false, if the guard tells of a finished takeover that has been half undone. */
bool member_dir_fits_guard(const char *path, const char *wal_path, bool joins);

#endif
