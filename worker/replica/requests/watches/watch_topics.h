#ifndef WORKER_REPLICA_REQUESTS_WATCHES_WATCH_TOPICS_H
#define WORKER_REPLICA_REQUESTS_WATCHES_WATCH_TOPICS_H

#include "worker/kv/access/principals.h"

/* Finds the watches that a change of the principals concerns, by the topics of their credentials (enum access_topic). So such a change
 * costs nothing for the watches of other principals. Begin both structs with zeroed memory. */

struct topic_follower {
	void *owner;
	size_t count;
	struct topic_link *links;
	bool is_concerned;
	SLIST_ENTRY(topic_follower) in_concerned;
};

struct watch_topics {
	struct watch_topic *by_name;
	SLIST_HEAD(, topic_follower) concerned;
	struct buf scratch;
};

/* Replaces the topics that it follows. While access control is off there are none. */
void watch_topics_follow(struct watch_topics *all, struct topic_follower *f,
    const struct principals *principals, struct bytes credential);
void watch_topics_leave(struct watch_topics *all, struct topic_follower *f);
/* Takes the news of the principals. Returns true if they concern everybody. Then call watch_topics_next() until it returns NULL,
 * and let no follower leave before its turn. */
bool watch_topics_spread(struct watch_topics *all, struct principals *principals);
/* Returns the owner of a follower that is concerned. */
void *watch_topics_next(struct watch_topics *all);

#endif
