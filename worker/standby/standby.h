#ifndef WORKER_STANDBY_STANDBY_H
#define WORKER_STANDBY_STANDBY_H

#include "common/os/lane.h"
#include "common/report/metric.h"
#include "worker/backup/chain/playback.h"
#include "worker/kv/table/tables.h"

/*
 * Follows another cluster's target, knows its own lag, and judges a promotion (docs/decisions/0080). A lane does one *round* after the
 * other, and owns the state during each. Between two rounds the standby decides. Like a shipper, it reaches the outside only through
 * what it is given, and the simulator runs it too.
 */
struct standby;

/* Beyond the interval, a promotion waits at least this long. It is more than another node of the primary needs to step in. */
#define STANDBY_QUIET_MS 4000

enum standby_stage {
	STANDBY_FOLLOWING,
	/* A promotion passes these three in order. A refusal, or a client that leaves, leads back to the first stage. */
	STANDBY_ASKED, /* it fetches what the target had at the request, and asks the members */
	STANDBY_WATCHING, /* it waits while the primary is silent */
	STANDBY_CONFIRMING, /* it asks the members again, and takes a last look */
	STANDBY_FORCED, /* in place of those three: it fetches what it can get quickly */
	STANDBY_CONVERTING, /* the state becomes that of a new cluster */
	STANDBY_PROMOTED,
};

/* What the question to the primary's members has found. */
enum standby_finding {
	STANDBY_FINDS_NOBODY,
	STANDBY_FINDS_UNKNOWN, /* something listens at a member's address, but does not name its cluster */
	STANDBY_FINDS_MEMBER,
};

struct standby_state;

struct standby_env {
	struct inventory inventory; /* its target is borrowed; a history of zeros stands for the only one */
	struct tables *tables; /* borrowed; none of them is open */
	struct lane_maker *lanes;
	struct metrics *metrics;
	struct instant (*clock)(void *arg);
	uint64_t (*wall_clock)(void *arg);
	/* Ends the process, unless this result of a call of the state in force is ERR_OK. */
	void (*must_keep)(void *arg, enum err e);

	/* The lane calls these, and they may block. The first two store what they get durably, for the next standby_options. */
	void (*note_history)(void *arg, struct backup_history h);
	void (*note_sightings)(void *arg, struct bytes sightings);
	/* Asks the members of a configuration (raft/config.h) for their cluster. Unless it finds nobody, it appends a name and an address. */
	enum standby_finding (*probe)(void *arg, uint64_t cluster, struct bytes members, struct buf *who);
	/* Makes a cluster of the state, may close it, and appends a description. False: the clock is wrong, and nothing has changed. */
	bool (*convert)(void *arg, struct standby_state *state, struct buf *description);
	/* Comes before each round, and ends the process if its files were taken away. May be NULL. */
	void (*must_own_files)(void *arg);
	uint64_t (*free_bytes)(void *arg); /* on its disk; NULL: there are always enough */

	/* These must not call the standby. Texts are borrowed. */
	void (*wake)(void *arg, struct instant at); /* sets the one time at which standby_tick() is due */
	void (*show)(void *arg, const char *text); /* the answer to all clients from now on */
	void (*tell)(void *arg, const char *text); /* what the promotion waits for */
	void (*reply)(void *arg, int status, const char *text); /* ends a promotion; EX_OK: it is a cluster */
	void *arg;
};

struct standby_options {
	struct span interval;
	struct span scrub; /* from the end of one to the next; 0: there are none */
	struct age_keys identities;
	struct backup_history history; /* of the state in force; zeros: that state is of no use */
	struct bytes sightings; /* borrowed for the call; may be empty */
};

struct standby_status {
	enum standby_stage stage;
	struct backup_history history;
	struct backup_point point; /* zeros: there is no state */
	struct span lag;
	bool is_stuck; /* it cannot follow, or another history has taken over */
};

/* Opens the state in force, and asks for its first tick. */
struct standby *standby_new(const struct standby_options *o, const struct standby_env *env);
/* Its lane must be idle. Closes the state. */
void standby_free(struct standby *s);

void standby_tick(struct standby *s);
/* The target or its keys may have been mended: it looks again at once. */
void standby_refresh(struct standby *s, const struct age_keys *identities);
/* Asks for a promotion, in place of any earlier request. Unless it is withdrawn, one reply follows. */
void standby_promote(struct standby *s, bool forces);
void standby_withdraw(struct standby *s);
struct standby_status standby_status(const struct standby *s);

#endif
