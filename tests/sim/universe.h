#ifndef TESTS_SIM_UNIVERSE_H
#define TESTS_SIM_UNIVERSE_H

#include "tests/sim/backups.h"
#include "tests/sim/churn.h"
#include "tests/sim/installer.h"
#include "tests/sim/clients.h"
#include "tests/sim/disaster.h"
#include "tests/sim/disputes.h"
#include "tests/sim/late_answers.h"
#include "tests/sim/founders.h"
#include "tests/sim/laws.h"
#include "tests/sim/login_laws.h"
#include "tests/sim/losses.h"
#include "tests/sim/nemesis.h"
#include "tests/sim/net.h"
#include "tests/sim/node.h"
#include "tests/sim/plan.h"
#include "tests/sim/priorities.h"
#include "tests/sim/results.h"
#include "tests/sim/shippers.h"
#include "tests/sim/squeeze.h"
#include "tests/sim/story.h"
#include "tests/sim/strangers.h"
#include "tests/sim/swap.h"
#include "tests/sim/renewal_laws.h"
#include "tests/sim/tenants.h"
#include "tests/sim/txns.h"
#include "tests/sim/upgrade.h"
#include "tests/sim/users.h"
#include "tests/sim/watchers.h"

/*
 * One seed, one universe: nodes that are real replicas on simulated disks, tables, lanes, clocks and wires, clients
 * that use them, a nemesis that hurts them, and laws that must hold all the time. The same seed gives the same
 * universe, event by event.
 */

enum sim_case {
#define CASE(NAME, text) CASE_##NAME,
#include "tests/sim/case.def"
#undef CASE
	CASES
};

/* What a universe did, for the totals; plain numbers, so that it can be sent through a pipe. */
struct deeds {
	uint64_t simulated_ms, events, frames, elections, crashes, restarts, turns, refused_damage;
	uint64_t asked, acked, reads, unknown, refused, retried, replayed, conditions;
	uint64_t applied, compactions, images, backups, writes_lost, writes_torn, names_lost, commits_lost;
	uint64_t rebuilds;
	uint64_t judged, undecided; /* operations on registers by the search for a linearization; universes */
	uint64_t faults[FAULTS], cases[CASES];
	uint64_t trace; /* a hash of all events */
};

/* For the controls of the simulator: what is broken on purpose. */
enum sabotage {
	SABOTAGE_NONE,
	SABOTAGE_DISK, /* syncs are lies */
	SABOTAGE_TABLE, /* a loss of power takes a record that was flushed */
	SABOTAGE_ANSWER, /* an answer is given twice */
	SABOTAGE_READ, /* reads are answered with what was there before */
	SABOTAGE_FRAME, /* a byte of an entry changes on its way */
	SABOTAGE_TWICE, /* writes are asked twice */
	SABOTAGE_HASH, /* nobody hears of another's state */
	SABOTAGE_VALUES, /* syncs of value files are lies */
};

struct universe {
	struct plan drawn; /* by the seed */
	struct plan plan; /* in force: the healing and a restore change it */
	enum sabotage sabotage;
	struct random dice;
	uint64_t secrets; /* state of what random_secret() gives */
	struct events events;
	struct instant now;
	void (*on_fail)(struct universe *u, const char *why); /* or NULL: it is about to end in failure */
	bool healed; /* nothing is broken any more */
	uint64_t equal_index; /* all members had applied it, after the last client */
	struct node nodes[NODES_MAX];
	struct net net;
	struct laws laws;
	struct model model;
	uint64_t watchable_floor; /* the highest floor whose own events a node has kept */
	struct clients clients;
	struct history history;
	struct nemesis nemesis;
	struct churn churn;
	struct losses losses;
	struct late_answers late_answers;
	struct disputes disputes;
	struct backups backups;
	struct swap swap;
	struct shippers shippers;
	struct disaster disaster;
	struct founders founders;
	struct priorities priorities;
	struct watchers watchers;
	struct tenants tenants;
	struct users users;
	struct strangers strangers;
	struct squeeze squeeze;
	/* These four are NULL without clients of etcd's API. */
	struct sim_http *http_workers; /* by node */
	struct sim_calls *calls;
	struct etcd_client *etcd_clients;
	struct etcd_watcher *etcd_watchers;
	struct lease_laws leases;
	struct login_laws logins;
	struct renewal_laws renewals;
	struct lock_laws locks;
	struct deeds deeds;
	struct story story;
};

/* The one that is running, for log_info() and random_secret(), which are not told; NULL before the first. */
extern struct universe *universe_running;

/* Runs one to its end; every law held when it returns, else it ends the process (universe_fail). */
void universe_run(struct universe *u, const struct plan *p, enum sabotage sabotage, bool aloud);
/* Without faults: forms a cluster, cuts the power of all nodes, starts them all at one moment, and returns the time from
 * there until one leads. */
struct span universe_time_to_leader(struct universe *u, const struct plan *p);
/* For a test that runs a universe by itself, one event at a time. */
void universe_begin(struct universe *u, const struct plan *p, enum sabotage sabotage, bool aloud);
void universe_step(struct universe *u);
/* Ends all faults. Nodes that are down start again, unless they are gone. */
void universe_heal(struct universe *u);
/* Runs until somebody leads, and returns the time that it took. Fails beyond `most`. */
struct span universe_until_led(struct universe *u, struct span most);
/* Why it does not count although nothing was wrong; NULL when it counts. */
const char *universe_idle(const struct universe *u);
void universe_free(struct universe *u);

/* Adds an event `delay` from now, to a node's present life or to NOBODY; takes `data`. */
void universe_add(struct universe *u, struct span delay, const struct event_kind *kind, int node, uint64_t a,
    uint64_t b, struct blob *data);

#endif
