#ifndef WORKER_RAFT_CONFIG_H
#define WORKER_RAFT_CONFIG_H

#include "common/wire.h"
#include "worker/raft/quorum.h"

/*
 * The members of the cluster (§4). A configuration is an entry of the log, and is in force as soon as it is appended.
 * Raft itself never uses the addresses. It uses the operator's names only to replace an old incarnation by a new one.
 */
enum raft_roles : uint8_t {
	RAFT_VOTER = 1, /* votes in the (incoming) configuration */
	RAFT_OUTGOING = 2, /* votes in the configuration that a joint change leaves (§4.3) */
	RAFT_LEARNER = 4, /* receives the log, has no vote (§4.2.1) */
	RAFT_WANTED = 8, /* a LEARNER that becomes a voter automatically when it has caught up */
	RAFT_GONE = 16, /* no longer a member; kept so that the node can be told; excludes all other roles */
};

#define RAFT_GONE_MAX 32

#define RAFT_LEVEL_LISTINGS 11
#define RAFT_LEVEL_FIRST_ADMINS 14

/* A member as etcd's API lists it. The ids outlast an incarnation: whoever replaces a member with peer URLs inherits them. */
struct raft_listing {
	uint64_t member_id; /* 0: its incarnation */
	uint64_t cluster_id; /* the same for all members; 0: the id that nodes check */
	struct bytes peer_urls, client_urls; /* as they were given, with commas; empty: none were */
	bool unstarted; /* no node has this incarnation: it keeps the place for the node at its address */
};

/* Texts are borrowed from the configuration's data. Fields that its format lacks are 0. */
struct raft_member {
	uint64_t incarnation; /* raft's name for the node */
	uint8_t roles; /* enum raft_roles */
	struct bytes id; /* the operator's name for it */
	struct bytes peer, http; /* host:port; with scheme */
	uint64_t start; /* its start counter when it announced these addresses; 0: unknown */
	unsigned level; /* the highest feature level that it has announced */
	struct raft_listing listing;
};

static inline uint64_t raft_member_id(const struct raft_member *m)
{
	return m->listing.member_id != 0 ? m->listing.member_id : m->incarnation;
}

/* Was it started or added in etcd's way? Then its peer address changes only on request, and its name may change. */
static inline bool raft_member_has_urls(const struct raft_member *m)
{
	return m->listing.peer_urls.size > 0;
}

/* To make the data of an ENTRY_CONFIG, begin with the cluster's feature level and then put the members one by one.
 * Level 0 produces the format of the first version, in which members have no start and no level. */
void raft_config_begin(struct buf *b, unsigned level);
void raft_config_put(struct buf *b, unsigned level, const struct raft_member *m);
/* What the first member of entry 1 may carry for the state machine. Later configurations drop it. */
struct raft_founding {
	struct bytes first_admins; /* [access] first_admin; may be empty */
	uint64_t settings;
};
void raft_config_put_founder(
    struct buf *b, unsigned level, const struct raft_member *m, struct raft_founding f);
/* The result borrows from the data. */
struct raft_founding raft_founding_of(struct bytes founding);
/* Puts one member in the format of level 0, whose data has no beginning. */
void raft_member_put(struct buf *b, const struct raft_member *m);

/* Reads such data: call raft_members_of(), then raft_members_next() until it returns false. */
struct raft_members {
	struct reader r; /* bad: malformed */
	unsigned level;
	bool later; /* made by a later version, in an unknown format */
};
struct raft_members raft_members_of(struct bytes data);
bool raft_members_next(struct raft_members *of, struct raft_member *out);

struct raft_config {
	uint64_t index; /* of its entry */
	unsigned level; /* the cluster's feature level from this entry on (worker/kv/format/feature.h) */
	struct quorum quorum;
	uint64_t members[RAFT_MEMBERS_MAX]; /* all members, learners included */
	uint64_t member_ids[RAFT_MEMBERS_MAX]; /* raft_member_id() of each */
	size_t count;
	size_t wanted_count; /* of the learners that are to become voters */
	uint64_t cluster_id; /* as in struct raft_listing */
	uint64_t gone[RAFT_GONE_MAX]; /* the last members that were removed or replaced, oldest first */
	size_t gone_count;
	struct blob *data; /* the entry's data, which has the attributes; shared */
};

/* Reads an entry's data, and takes a reference to it. False if the data is malformed or of an unknown format, has too
 * many members, one member twice, an incarnation 0, an unknown role, or no voter. */
bool raft_config_get(struct raft_config *c, uint64_t index, struct blob *data);
void raft_config_free(struct raft_config *c);
bool raft_config_has(const struct raft_config *c, uint64_t id);
/* Has a current member this name, other than the one with the raft_member_id() `except`? */
bool raft_config_has_name(const struct raft_config *c, struct bytes name, uint64_t except);
bool raft_config_is_gone(const struct raft_config *c, uint64_t id);
/* Finds the attributes of a current or removed member; borrowed from the configuration. False if there is none. */
bool raft_config_find(const struct raft_config *c, uint64_t id, struct raft_member *out);
/* The same for a current member by its raft_member_id(). While it is being replaced, this finds its successor. */
bool raft_config_find_listed(const struct raft_config *c, uint64_t member_id, struct raft_member *out);

#endif
