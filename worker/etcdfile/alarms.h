#ifndef WORKER_ETCDFILE_ALARMS_H
#define WORKER_ETCDFILE_ALARMS_H

#include "worker/etcdfile/members.h"

/* The alarms that etcd has raised and not disarmed. Begin with zeros. */
struct etcd_alarms {
	struct buf raised; /* a member's id and a type for each */
	/* The log has just raised one. Some releases then check no rights until they start again, or disarm it. */
	bool is_fresh;
};

/* Takes one of the database. */
void etcd_alarms_add(struct etcd_alarms *all, uint64_t member, uint64_t type);
void etcd_alarms_replay(struct etcd_alarms *all, const Etcd__AlarmRequest *q);
bool etcd_alarms_have(const struct etcd_alarms *all, Etcd__AlarmType type);
/* Appends "NOSPACE for member 8e9e05c52164694d (a), ..." for those of a type, or with ANY for all. `members` may be NULL. */
void etcd_alarms_describe(
    const struct etcd_alarms *all, Etcd__AlarmType type, struct etcd_members *members, struct buf *to);
void etcd_alarms_fini(struct etcd_alarms *all);

#endif
