#ifndef TESTS_SIM_SLOW_READER_H
#define TESTS_SIM_SLOW_READER_H

#include "common/random.h"
#include "worker/replica/log/readers.h"

/*
 * In half of the universes each node has a reader of its log beside its state, as a continuous backup would be. It reads in small
 * pieces, stalls, closes, and resumes after a start. Its laws:
 *
 *	it receives only what it has asked for, and only committed entries, each once and in order
 *	compaction passes it only while the segments exceed the budget for readers, or after deletes have lacked the space
 *	it is dropped only if the log has lost its next entry
 *	when the faults are over, it reaches the end of the committed log
 */
struct node;
struct universe;

struct slow_reader {
	struct log_reader reader;
	struct node *node; /* NULL: this node has no reader */
	struct random dice;
	bool is_open, has_asked;
	bool is_passed; /* by a compaction, since it was opened */
	bool was_short; /* the disk left too little for deletes when the running compaction began, or since */
	uint64_t next; /* counted here, and kept across lives */
	size_t bytes; /* that it asks for at a time */
	struct instant stalls_until;
};

/* Call it when a node's replica has opened. */
void slow_reader_on_start(struct node *n);
/* Call it after each of its turns. */
void slow_reader_on_turn(struct node *n);
/* Does the last law hold for each member? */
bool slow_readers_are_current(struct universe *u);

#endif
