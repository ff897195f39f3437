#ifndef WORKER_REPLICA_DATADIR_PART_H
#define WORKER_REPLICA_DATADIR_PART_H

/* The parts of a node's data directory. */
enum replica_part { PART_NONE, PART_IDENTITY, PART_LOG, PART_STATE };

#endif
