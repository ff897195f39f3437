#ifndef TESTS_SIM_PURGE_LAWS_H
#define TESTS_SIM_PURGE_LAWS_H

/*
 * The laws of a purge, seen in the turn in which a node says that it is done.
 *
 *	its log and its window begin after the compaction
 *	no durable value file of its state has a value that was replaced up to the compaction
 */
struct node;
struct universe;

void purge_laws_on_turn(struct node *n);

/* After the faults a purge may take long, because its steps may be tiny. But it must move. */
/* Notes how far the members' purges are. False: none is running. */
bool purge_laws_note_running(struct universe *u);
/* Has one moved since then? */
bool purge_laws_have_moved(struct universe *u);

#endif
