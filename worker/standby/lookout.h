#ifndef WORKER_STANDBY_LOOKOUT_H
#define WORKER_STANDBY_LOOKOUT_H

#include "worker/standby/catch_up.h"
#include "worker/standby/rivals.h"

/* Does the blocking part of a standby's round, and reports what it has seen. It decides nothing. It must not be moved. */
struct lookout {
	const struct standby_env *env;
	struct catch_up catch_up;
	struct rivals rivals;
	struct span inspection_period, grace, scrub_period, scrub_slice;
	struct instant inspection_at;
	struct instant overdue_at;
	bool is_level; /* the last round has reached the end of the own history */
};

/* What is known after a round. Begin with zeros. */
struct view {
	struct backup_history history;
	struct backup_point point; /* zeros: there is no state */
	struct backup_point horizon; /* the newest point that it has heard of */
	bool has_failed;
	struct buf why; /* of that */
	struct buf doubts; /* that do not forbid a promotion; each begins with a semicolon */
	bool shows_life; /* the history has grown, or its heartbeat has changed, since the round before */
	bool has_heartbeat; /* that shippers keep up */
	struct heartbeat heartbeat;
	struct instant overdue_at; /* unless the heartbeat changes before; zero: there is none */
	bool has_inspected; /* it has looked for rivals and bases */
	struct rival rival; /* the foremost; zeros: there is none */
	uint64_t current_ms; /* as in struct rivals */
	enum standby_finding finding;
	struct buf who; /* of that */
};

/* Borrows `env`, and describes the state that it finds. */
void lookout_open(
    struct lookout *l, const struct standby_env *env, const struct standby_options *o, struct view *out);
void lookout_close(struct lookout *l);
/* Does a round of this stage. */
void lookout_run(struct lookout *l, enum standby_stage stage, struct view *out);
void view_free(struct view *v);

#endif
