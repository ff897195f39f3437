#ifndef WORKER_HTTP_WORKER_AUDIT_AUDIT_H
#define WORKER_HTTP_WORKER_AUDIT_AUDIT_H

#include "worker/http_worker/calls/calls.h"
#include "worker/worker.h"

/*
 * Follows requests, and gives each change, backup and refusal one line in the audit log (docs/operate/AUDIT.md). If the client hangs up
 * or times out, the line waits for what the consensus worker still has to say. All functions accept NULL, which is an audit log
 * that is off.
 */
struct audit;

/* NULL if it is off. It lives as long as the process. */
struct audit *audit_new(struct worker *w);
void audit_reopen(struct audit *au);
/* Do its lines fail to be written? */
bool audit_is_stuck(const struct audit *au);
/* Writes the lines of all unanswered requests, and ends the process, at once or in a later turn. */
void audit_exit(struct audit *au, struct worker *w, struct flights *flights);

/* Call it before the request is sent or kept. False: answer ERR_UNAUDITED. If it sets f->audit, ask for a CALLER. */
bool audit_begin(struct audit *au, struct flight *f, struct bytes operation);
/* Call them for each such message. `f` is NULL if the request is not in flight any more. */
void audit_caller(struct audit *au, struct flight *f, const struct ipc_caller *m);
void audit_answer(struct audit *au, struct flight *f, const struct ipc_answer *a);
/* This process answers with an error in place of the consensus worker. */
void audit_error(struct audit *au, struct flight *f, enum err e, enum applied applied);
/* The same for a request that never was in flight. `op` is NULL if it was not parsed. */
void audit_turned_away(struct audit *au, const struct exchange *x, const struct match *m,
    const struct operation *op, enum err e);
/* Takes the line of an answered flight whose route may still refuse, because the flight ends first. NULL: there is none. */
struct audit_entry *audit_hold(struct flight *f);
/* Writes that line if the route has refused, and frees it. Accepts NULL. */
void audit_release(struct audit *au, struct audit_entry *e, enum err refusal);
/* The client is gone. True: do not cancel the request, because its line waits for the answer. */
bool audit_hung_up(struct audit *au, struct flight *f);
/* No message will come for the requests that are not in flight any more. */
void audit_give_up(struct audit *au);

#endif
