#ifndef WORKER_REPLICA_REQUESTS_WRITES_ROOM_H
#define WORKER_REPLICA_REQUESTS_WRITES_ROOM_H

#include "worker/kv/txn/allowance.h"
#include "worker/replica/base/context.h"

/*
 * The leader admits a write only if a majority of the voters, itself among them, has the disk space for its allowance
 * (docs/decisions/0065). Each member reports the room that it has measured, with the index that it had applied then. The
 * entries behind that index are *under way*, and their allowances come off its room.
 *
 * For example, a member reports 100 MiB as of index 7. Entry 8 has an allowance of 60 MiB, so another write of 60 MiB waits. If
 * the next report, as of index 8, says 70 MiB, that write goes on. If it says 45 MiB, the write is refused.
 */
void room_init(struct replica *r);

/* On the leader, gives the command its allowance and its room for deletes. Returns ERR_OK if it may be proposed now; ERR_LIMITED
 * if it must wait until writes under way have been measured; ERR_FULL. */
enum err room_admit(struct replica *r, struct kv_command *c, const struct allowance_estimate *estimate);
/* On the leader: is every write that adds something refused? */
bool room_is_lacking(struct replica *r);
/* Call it after the command has been proposed. */
void room_note_proposal(struct replica *r, const struct kv_command *c,
    const struct allowance_estimate *estimate, struct raft_pos pos);
/* Call it with each entry that is added to the log. A later leader must know what is under way. */
void room_note_entry(struct replica *r, const struct entry *e);

/* Call it once a turn, after the proposals. The leader chooses what it sends to full members. */
void room_turn(struct replica *r);
void on_room(struct replica *r, uint64_t from, const struct peer_room *m);
/* Tells the leader of a new measurement, and a new leader of the last one. Call it before room_turn(). */
void room_report(struct replica *r);

#endif
