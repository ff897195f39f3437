#ifndef WORKER_ETCDFILE_V2_KEYS_H
#define WORKER_ETCDFILE_V2_KEYS_H

#include "worker/etcdfile/work.h"

/* Counts the keys of etcd's v2 API, which Holdfast does not take over. Directories do not count. Begin with zeros. */
struct v2_keys {
	struct v2_key *by_path;
	int64_t now_ns; /* of the last entry that has let keys expire, in Unix time */
};

/* Takes a key of etcd's snapshot. `expires` is a time of RFC 3339; year 1 means never. */
void v2_keys_load(struct v2_keys *all, struct bytes path, struct bytes value, const char *expires);
/* Takes the entry of the log with this index. A condition on an index of v2 is assumed to hold. */
void v2_keys_replay(struct v2_keys *all, uint64_t index, const Etcd__V2Request *q);
uint64_t v2_keys_count(const struct v2_keys *all);
void v2_keys_fini(struct v2_keys *all);

#endif
