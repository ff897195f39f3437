#ifndef WORKER_OFFLINE_RECOVER_H
#define WORKER_OFFLINE_RECOVER_H

#include "worker/kv/kv.h"
#include "worker/log/wal.h"
#include "worker/offline/offline.h"
#include "worker/raft/config.h"
#include "worker/replica/datadir/new_cluster.h"
#include "worker/replica/datadir/repair_note.h"

/* A recovery, shared by recover.c, which does it, and recover_talk.c, which has the messages and questions
 * for the operator. */
struct recovery {
	struct offline *o;
	struct identity identity; /* the old one */
	struct new_cluster plan;
	bool again; /* it continues an interrupted one, by the same plan */
	bool moved; /* that one has moved the state to the plan's base */
	struct table *table;
	struct kv *kv;
	struct wal *wal; /* NULL: an earlier try has renamed it already */
	struct wal_found found;
	struct raft_config members; /* of the old cluster */
	struct repair_note note; /* zeros if there is none */
};

/* Prints which node this is, and what its log and state have. */
void recovery_show(const struct recovery *r);
/* Dials the other members and prints the results. EX_OK: none of them is running. */
int recovery_check_others(const struct recovery *r);
/* Prints what the recovery will do. */
void recovery_explain(const struct recovery *r);
/* Asks the operator, unless `yes`. EX_OK: go ahead. */
int recovery_ask(bool yes);
/* Prints the result, and what the operator should do next. */
void recovery_show_end(const struct recovery *r);
/* Logs why the recovery stops; returns the status. */
int recovery_refuse(int status, const char *why);

#endif
