#ifndef WORKER_ETCDFILE_MEMBERS_H
#define WORKER_ETCDFILE_MEMBERS_H

#include "worker/etcdfile/bolt_reader.h"
#include "worker/etcdfile/v2_keys.h"

/* etcd's members, as its snapshot and its log have them. Set the first two fields, and zero the rest. */

#define ETCD_MEMBERS_MAX 32

struct etcd_members {
	struct file_work *work;
	uint64_t learners_max;
	struct etcd_member {
		uint64_t id;
		bool learner;
		bool leaves; /* it is `staying`, and was to be removed */
		struct buf name, peer_urls, client_urls; /* with commas; only the second cannot be empty */
	} list[ETCD_MEMBERS_MAX];
	size_t count;
	uint64_t staying; /* the id of a member that no change removes; the caller may set it */
	bool is_applied; /* the database has the outcome of the next change; the caller may set it */
	struct buf removed, known; /* ids */
};

/* Takes the content of a file .snap. The keys of the v2 API, which lie beside the members, go to `keys`. */
bool etcd_members_load(struct etcd_members *all, struct bytes file, struct v2_keys *keys);
/* Notes which members the database has, or has had. */
bool etcd_members_read_known(struct etcd_members *all, const struct bolt *db);
/* Takes a ConfChange. One that etcd refuses changes nothing. */
bool etcd_members_change(struct etcd_members *all, struct bytes encoded);
/* Takes the name and the client URLs that a member has published. */
void etcd_members_publish(struct etcd_members *all, const Etcd__MemberEntry *entry);
struct etcd_member *etcd_members_find(struct etcd_members *all, uint64_t id);
/* Makes this member the only one, and a voter. False: there is none. */
bool etcd_members_keep_only(struct etcd_members *all, uint64_t id);
void etcd_members_fini(struct etcd_members *all);

#endif
