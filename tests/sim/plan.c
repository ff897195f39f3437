#include <assert.h>
#include <inttypes.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "tests/sim/disaster.h"
#include "tests/sim/founders.h"
#include "tests/sim/priorities.h"
#include "worker/kv/format/feature.h"

/* An entry of a client's write without its value, about. */
#define ENTRY_BYTES 128
/* What a transaction adds to that, on average. */
#define TXN_BYTES 192

struct fault_row {
	const char *name, *text;
	int nodes;
	uint64_t in_million;
};

static const struct fault_row rows[] = {
#define FAULT(NAME, text, nodes, in_million) { #NAME, text, nodes, in_million },
#include "tests/sim/fault.def"
#undef FAULT
};

const char *fault_text(enum fault f)
{
	return rows[f].text;
}

const char *fault_name(enum fault f)
{
	return rows[f].name;
}

bool fault_find(const char *name, enum fault *out)
{
	for (int f = 0; f < FAULTS; f++)
		if (strcasecmp(rows[f].name, name) == 0) {
			*out = (enum fault)f;
			return true;
		}
	return false;
}

static int draw_nodes(struct random *r)
{
	static const int sizes[] = { 1, 1, 2, 3, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 5, 6, 7 };

	return sizes[random_below(r, countof(sizes))];
}

/* A swarm (Groce and others, "Swarm testing", 2012): each universe has some of the faults, and many have few, because
 * what one fault brings about another one covers up. */
static void draw_faults(struct plan *p, struct random *r)
{
	static const uint64_t parts[] = { 250, 500, 1000 };
	uint64_t part = parts[random_below(r, countof(parts))];
	bool any = false;

	/* One universe in twenty is a quiet one: its elections and its latency must be as well. */
	if (dice_chance(r, 50000))
		return;
	while (!any)
		for (int f = 0; f <= FAULT_CANCEL; f++) {
			p->faults[f] =
			    p->nodes >= rows[f].nodes && dice_chance(r, rows[f].in_million * part / 1000);
			any = any || p->faults[f];
		}
	/* One connection keeps its order or it does not. */
	p->in_order = dice_chance(r, 400000);
	if (p->in_order)
		p->faults[FAULT_LOSE] = p->faults[FAULT_DUPLICATE] = p->faults[FAULT_REORDER] = false;
}

static void draw_replica(struct plan *p, struct random *r)
{
	p->election = dice_span_skewed(r, span_ms(100), span_ms(1000));
	p->heartbeat = (struct span){ p->election.ns / (int64_t)dice_between(r, 4, 10) };
	p->request = dice_span_skewed(r, span_ms(1000), span_ms(8000));
	p->segment_bytes = dice_skewed(r, 64 * 1024, 512 * 1024);
	p->log_budget = p->segment_bytes * dice_between(r, 4, 8);
	p->image_budget = p->segment_bytes * dice_between(r, 1, 4);
	p->cache_bytes = dice_chance(r, 500000) ? dice_skewed(r, 256, 64 * 1024) : 8 * 1024 * 1024;
	p->requests_max = dice_chance(r, 200000) ? (uint32_t)dice_between(r, 2, 8) : 1024;
	p->request_bytes_max = 64 * 1024 * 1024;
	/* Down to one entry a message: then each is accepted, lost or overtaken by itself. */
	p->message_bytes = dice_chance(r, 500000) ? 0 : (size_t)dice_skewed(r, 1, 64 * 1024);
	p->window_bytes = dice_chance(r, 500000) ? 0 : (size_t)dice_skewed(r, 1, 256 * 1024);
	p->uncommitted_bytes = dice_chance(r, 700000) ? 0 : (size_t)dice_skewed(r, 32 * 1024, 1024 * 1024);
	for (int n = 0; n < p->nodes; n++)
		p->drift_ppm[n] = dice_chance(r, 500000) ? 0 : (int)dice_between(r, 0, 80000) - 40000;
}

/* By dice of their own, so that a seed that is known for something else still draws the same. */
static void draw_results(struct plan *p)
{
	struct random own = { p->seed ^ 0x726573756c7473 };

	p->lane_bytes = dice_chance(&own, 500000) ? 0 : (size_t)dice_skewed(&own, 1, 16 * 1024);
	if (dice_chance(&own, 600000))
		return;
	p->result_bytes = dice_skewed(&own, 64, 64 * 1024);
	p->taken_per_second = dice_skewed(&own, 256 * 1024, 4 * 1024 * 1024);
}

static bool ends_with_swap(const struct plan *p)
{
	return (p->seed % 20 == 10 && p->seed > 100) || p->seed / 10000 == 2;
}

/* Likewise. A window may be too small for a single change, or hold the whole universe. */
static void draw_past(struct plan *p)
{
	struct random own = { p->seed ^ 0x70617374000000 };
	bool quiet = memchr(p->faults, true, sizeof(p->faults)) == NULL;

	p->txns = dice_skewed(&own, 50000, 500000);
	p->compactions = dice_chance(&own, 500000) ? 0 : dice_skewed(&own, 2000, 100000);
	p->old_level = dice_chance(&own, 400000);
	for (int n = 0; n < NODES_MAX; n++) {
		p->window_age[n] = dice_span_skewed(&own, span_ms(200), span_ms(600000));
		p->window_memory[n] = dice_skewed(&own, 256, 4 * 1024 * 1024);
	}
	p->faults[FAULT_WINDOW_DEATH] = !quiet && dice_chance(&own, 200000);
	p->faults[FAULT_WINDOW_ERROR] = !quiet && dice_chance(&own, 200000);
	p->faults[FAULT_WINDOW_DAMAGE] = !quiet && dice_chance(&own, 400000);
	p->faults[FAULT_RESTORE] = dice_chance(&own, 200000) || ends_with_swap(p);
}

/* Likewise. Small slices make a rebuild last long enough to be hit by faults. */
static void draw_rebuild(struct plan *p)
{
	struct random own = { p->seed ^ 0x72656275696c64 };

	p->rebuild_bytes = dice_chance(&own, 300000) ? (size_t)dice_skewed(&own, 256, 64 * 1024) : 0;
}

/* Likewise. */
static void draw_savings(struct plan *p)
{
	struct random own = { p->seed ^ 0x736176696e6773 };

	p->write_behind =
	    dice_chance(&own, 250000) ? span_ms(0) : dice_span_skewed(&own, span_ms(20), span_ms(10000));
	p->prompt = dice_chance(&own, 250000) ? span_ms(0) : dice_span_skewed(&own, span_ms(2), p->heartbeat);
	p->listed_changes = dice_chance(&own, 250000) ? 0 : (size_t)dice_skewed(&own, 1, 8);
}

/* Likewise. Scrubs in small steps meet many changes, and must find nothing but what a disk has lost. */
static void draw_scrubs(struct plan *p)
{
	struct random own = { p->seed ^ 0x7363727562 };

	p->faults[FAULT_WRITEBACK] = p->faults[FAULT_DISK_ERROR] && dice_chance(&own, 500000);
	if (!dice_chance(&own, p->faults[FAULT_ROT] ? 500000 : 200000))
		return;
	p->scrub = dice_span_skewed(&own, span_ms(1000), span_ms(30000));
	p->scrub_bytes = (size_t)dice_skewed(&own, 4096, 256 * 1024);
	p->decays = p->faults[FAULT_ROT] && dice_chance(&own, 800000);
}

/* Between two faults there must be time to elect somebody now and then. */
static void draw_quiet(struct plan *p, struct random *r)
{
	int64_t more = 3 * p->election.ns;

	p->quiet_least = dice_span_skewed(r, span_ms(50), span_ms(1000));
	p->quiet_most = dice_span_skewed(r, span_ms(1500), (struct span){ span_ms(2500).ns + more });
}

static void draw_network(struct plan *p, struct random *r)
{
	p->latency_least = dice_span_skewed(r, span_us(20), span_us(500));
	p->latency_most = dice_span_skewed(
	    r, p->latency_least, (struct span){ p->election.ns / (dice_chance(r, 500000) ? 5 : 20) });
	p->delay_most = dice_span_skewed(r, p->latency_most, span_times(p->election, 2));
	p->overtake_most = dice_span_skewed(r, p->latency_most, span_times(p->election, 2));
	p->lag_most = dice_span_skewed(r, p->election, span_times(p->election, 4));
	p->lose = p->faults[FAULT_LOSE] ? dice_skewed(r, 1000, 100000) : 0;
	p->duplicate = p->faults[FAULT_DUPLICATE] ? dice_skewed(r, 1000, 100000) : 0;
	p->reorder = p->faults[FAULT_REORDER] ? dice_skewed(r, 1000, 200000) : 0;
	p->delay = p->faults[FAULT_DELAY] ? dice_skewed(r, 1000, 50000) : 0;
	p->turn = dice_chance(r, 500000) ? span_us(0) : dice_span_skewed(r, span_us(5), span_us(500));
}

static void draw_clients(struct plan *p, struct random *r)
{
	p->clients = (int)dice_between(r, 2, 8);
	p->think_most = dice_span_skewed(r, span_ms(5), span_ms(300));
	p->tokens = dice_between(r, 0, 1000000);
	p->registers = dice_between(r, 100000, 900000);
	p->reads = dice_between(r, 100000, 600000);
	p->hasty = dice_chance(r, 600000) ? dice_between(r, 100000, 800000) : 0;
	p->conditions = dice_between(r, 0, 500000);
	p->deletes = dice_between(r, 0, 300000);
	p->cancels = p->faults[FAULT_CANCEL] ? dice_skewed(r, 5000, 200000) : 0;
	p->register_keys = (int)dice_skewed(r, 1, 20);
	p->value_most = (size_t)dice_skewed(r, 16, 16 * 1024);
	p->impatient = dice_chance(r, 300000);
}

/* How many entries a window lets a leader send in one round trip, at least. */
static int64_t window_entries(const struct plan *p)
{
	return 1 + (int64_t)(p->window_bytes / (ENTRY_BYTES + MAX(p->value_most, TXN_BYTES)));
}

bool plan_is_narrow(const struct plan *p)
{
	return p->window_bytes > 0 && window_entries(p) == 1;
}

/* A narrow window makes a round trip of each of its loads, and so do few requests at a time. What all clients and probers
 * ask must get through in a quarter of the time that a request has, as disks take theirs too: else every attempt comes too
 * late, its repetition makes the others late, and nobody is ever served however whole the cluster is. */
static void quicken(struct plan *p)
{
	int64_t askers = p->clients + p->tenants + (p->etcd ? 2 : 0) + p->nodes, loads = p->requests_max;
	struct span most;

	if (p->window_bytes > 0)
		loads = MIN(loads, window_entries(p));
	most.ns = p->request.ns / (8 * askers) * loads;
	if (p->latency_most.ns > most.ns)
		p->latency_most = most;
}

static bool is_seed_for_joins(const struct plan *p)
{
	return p->seed / 10000 == 6;
}

/* Where disks are lost for good nobody is removed: both at once can leave a majority that is no more. */
static void draw_members(struct plan *p, struct random *r)
{
	p->members = p->nodes;
	/* None of the seeds that were kept for earlier bugs, or that the mutants are given. */
	p->installed = p->nodes >= rows[FAULT_MEMBERS].nodes && p->seed % 10 == 0 && p->seed > 100;
	if (p->nodes < rows[FAULT_MEMBERS].nodes ||
	    (!dice_chance(r, 350000) && !p->installed && !is_seed_for_joins(p)))
		return;
	/* Who is added gets the whole log, and must have it soon. */
	p->message_bytes = 0;
	p->window_bytes = 0;
	p->faults[FAULT_COPY] = dice_chance(r, 500000);
	p->faults[FAULT_WIPE] = p->nodes >= rows[FAULT_WIPE].nodes && dice_chance(r, 400000);
	p->faults[FAULT_MEMBERS] = !p->faults[FAULT_WIPE] || dice_chance(r, 500000);
	if (p->faults[FAULT_WIPE])
		p->members = p->nodes - (p->nodes > 3 && dice_chance(r, 500000));
	else
		p->members = (int)dice_between(r, 1, (uint64_t)p->nodes);
}

/* Behind all else, which is drawn for a seed as it was before there was this. One of three or more goes wrong: the others
 * must be voters, all of them, and stay so. */
static void draw_rot(struct plan *p, struct random *r)
{
	p->hash_every = dice_skewed(r, 4, 64);
	p->faults[FAULT_ROT] = p->nodes >= rows[FAULT_ROT].nodes && !p->faults[FAULT_MEMBERS] &&
			       !p->faults[FAULT_WIPE] && p->members == p->nodes && dice_chance(r, 300000);
	/* Until it is noticed, a state that went wrong is believed, and whoever lags gets it by image: nobody is to. */
	if (p->faults[FAULT_ROT])
		p->log_budget = 0;
}

/* Nor may one lose what only it and one that is gone have had. */
static void draw_lost(struct plan *p, struct random *r)
{
	p->faults[FAULT_LOST] = p->nodes >= rows[FAULT_LOST].nodes && !p->faults[FAULT_MEMBERS] &&
				!p->faults[FAULT_WIPE] && !p->faults[FAULT_ROT] && p->members == p->nodes &&
				dice_chance(r, 400000);
}

/* It takes a node that is no member. */
static void draw_clone(struct plan *p, struct random *r)
{
	p->faults[FAULT_CLONE] = p->nodes >= rows[FAULT_CLONE].nodes &&
				 (p->faults[FAULT_MEMBERS] || p->members < p->nodes) &&
				 dice_chance(r, 500000);
}

/* Nodes begin with a program that knows an old feature level, and get one that knows more while everything else goes wrong. Some
 * deletes say a limit, which no cluster of level 0 knows. */
static void draw_upgrade(struct plan *p, struct random *r)
{
	p->faults[FAULT_UPGRADE] = dice_chance(r, 300000);
	p->limits = p->faults[FAULT_UPGRADE] || dice_chance(r, 300000) ? dice_between(r, 100000, 900000) : 0;
	if (p->limits > 0 && p->deletes < 100000)
		p->deletes = 100000;
}

/* Whoever has no cluster yet looks for the others where its list has them. */
static void draw_move(struct plan *p, struct random *r)
{
	p->faults[FAULT_MOVE] = p->nodes >= rows[FAULT_MOVE].nodes && !p->faults[FAULT_MEMBERS] &&
				!p->faults[FAULT_WIPE] && p->members == p->nodes && dice_chance(r, 400000);
}

/* Its node leaves, and joins again. */
static void draw_set_back(struct plan *p, struct random *r)
{
	p->faults[FAULT_SET_BACK] = p->nodes >= rows[FAULT_SET_BACK].nodes && !p->faults[FAULT_MEMBERS] &&
				    !p->faults[FAULT_WIPE] && !p->faults[FAULT_ROT] &&
				    !p->faults[FAULT_LOST] && !p->faults[FAULT_MOVE] &&
				    p->members == p->nodes && dice_chance(r, 600000);
}

/* Where nodes are added: in one seed in seven and in those from 60000 to 69999, but in none that was kept for an earlier bug. */
static void draw_joins(struct plan *p)
{
	p->faults[FAULT_JOIN] =
	    (p->faults[FAULT_MEMBERS] || p->faults[FAULT_WIPE] || p->faults[FAULT_SET_BACK]) &&
	    !p->installed && ((p->seed % 7 == 6 && p->seed > 200) || is_seed_for_joins(p));
}

/* Two seeds in five have them, and none of the seeds that were kept for earlier bugs. */
static void draw_tenants(struct plan *p)
{
	struct random own = { p->seed ^ 0x6c6561736573 };

	if (p->seed % 5 >= 2)
		return;
	p->tenants = (int)dice_between(&own, 3, 6);
	p->large_leases = dice_chance(&own, 200000);
	p->faults[FAULT_JUMP] = dice_chance(&own, 300000);
	p->faults[FAULT_STALL] = dice_chance(&own, 500000);
	if (dice_chance(&own, 700000))
		p->old_level = 2;
	p->faults[FAULT_LONG_ENTRY] = dice_chance(&own, 500000);
	/* The tenants take the place of some clients, so that the universe costs about the same. */
	p->clients = MAX(2, p->clients - 2);
}

/* Three seeds in thirteen have them, and none of the seeds that were kept for earlier bugs. They take the place of two clients. */
static void draw_etcd(struct plan *p)
{
	p->etcd = p->seed % 13 == 1 || p->seed % 13 == 5 || p->seed % 13 == 12;
	if (p->etcd)
		p->clients = MAX(2, p->clients - 2);
}

/* Up to three seeds in ten have it, one of them with tenants, who would sit out an upgrade.
 * A rotten state would break its laws. */
static void draw_access(struct plan *p)
{
	struct random own = { p->seed ^ 0x616363657373 };

	if ((p->seed % 5 == 3 || (p->seed % 10 == 0 && !p->faults[FAULT_UPGRADE])) && !p->faults[FAULT_ROT])
		p->access_grace = dice_span(&own, span_ms(1000), span_ms(3000));
}

/* Files of a few values each, so that they fill, empty and go within seconds. */
static struct layout draw_layout(const struct plan *p, struct random *r)
{
	struct layout l = { .large = dice_chance(r, 500000) };

	if (dice_chance(r, 100000))
		l.from = INSTANT_NEVER;
	else if (dice_chance(r, 250000))
		l.from.ns = dice_span(r, span_ms(1), p->length).ns / 2;
	l.value_bytes_least = (size_t)dice_skewed(r, 1, dice_chance(r, 700000) ? 8 : 128);
	l.file_bytes = (uint32_t)dice_skewed(r, 256 + p->value_most / 2, 2048 + 8 * p->value_most);
	l.collector_bytes = (size_t)dice_skewed(r, 64, 16 * 1024);
	l.rebuild_bytes = (size_t)dice_skewed(r, 256, 64 * 1024);
	/* Without a draw of its own, which would change the plans of the seeds that were kept. */
	l.slice_work = l.collector_bytes % 3 == 0 ? 0 : 1000 + 4 * l.collector_bytes;
	l.placeholders_from = l.rebuild_bytes % 4 == 0 ? 0 : 1 + (l.rebuild_bytes % 128);
	l.window_disk = dice_skewed(r, l.file_bytes / 2, 16 * (uint64_t)l.file_bytes);
	l.misses = dice_chance(r, 300000) ? 0 : dice_skewed(r, 10000, 1000000);
	return l;
}

/* One universe in five has no value files. */
static void draw_values(struct plan *p)
{
	struct random own = { p->seed ^ 0x76616c756573 };
	bool quiet = memchr(p->faults, true, sizeof(p->faults)) == NULL, none = dice_chance(&own, 200000);

	for (int n = 0; n < NODES_MAX; n++) {
		p->layouts[n] = draw_layout(p, &own);
		if (none)
			p->layouts[n].from = INSTANT_NEVER;
	}
	p->faults[FAULT_VALUE_DAMAGE] =
	    !quiet && !none && dice_chance(&own, p->scrub.ns > 0 ? 600000 : 250000);
	p->faults[FAULT_VALUE_MISHAP] = !quiet && !none && dice_chance(&own, 300000);
	p->small_uniques = !none && dice_chance(&own, 600000);
	if (dice_chance(&own, 250000))
		p->old_level =
		    dice_chance(&own, 700000) ? FEATURE_LEVEL_VALUE_FILES - 1 : FEATURE_LEVEL_ETCD - 1;
	else if (dice_chance(&own, 200000))
		p->old_level = FEATURE_LEVEL_SESSIONS - 1;
	/* A purge cuts the log, and a node that then gets an image is no witness against a rotten one. */
	p->faults[FAULT_PURGE] =
	    !quiet && !p->faults[FAULT_ROT] && p->compactions > 0 && dice_chance(&own, 400000);
}

/* Little memory and much disk space, so that most reads of the past go to the archive. */
static void draw_archive(struct plan *p)
{
	struct random own = { p->seed ^ 0x61726368697665 };

	if (dice_chance(&own, 600000))
		return;
	for (int n = 0; n < NODES_MAX; n++) {
		p->window_memory[n] = dice_skewed(&own, 16 * 1024, 64 * 1024);
		p->window_age[n] = dice_span_skewed(&own, span_ms(5000), span_ms(600000));
		p->layouts[n].window_disk =
		    dice_skewed(&own, 2 * p->window_memory[n], 32 * p->window_memory[n]);
	}
}

/* The real limits are out of the clients' reach. The users of access control do not expect this refusal. */
static void draw_delete_limits(struct plan *p)
{
	struct random own = { p->seed ^ 0x64656c65746573 };

	if (p->access_grace.ns > 0 || dice_chance(&own, 600000))
		return;
	p->small_delete_keys = (uint32_t)dice_between(&own, 1, 2);
	p->large_delete_keys = p->small_delete_keys + (uint32_t)dice_between(&own, 1, 3);
}

static void draw_scarcity(struct plan *p)
{
	struct random own = { p->seed ^ 0x736361726365 };

	p->faults[FAULT_SCARCE] = p->faults[FAULT_FULL] && dice_chance(&own, 500000);
	if (p->faults[FAULT_SCARCE])
		p->amplification = dice_between(&own, 20, 1000);
}

/* One seed in twenty, and none that was kept for an earlier bug. Half of them have no other fault, so that its laws apply. */
static void draw_all_slow(struct plan *p)
{
	if (p->seed % 20 != 19 || p->seed < 100)
		return;
	if (p->seed % 40 == 19) {
		plan_drop(p, UINT64_MAX);
		p->without = 0;
		p->members = p->nodes;
	}
	p->faults[FAULT_ALL_SLOW] = true;
}

/* One seed in twenty and those from 40000 to 49999, but none that was kept for an earlier bug. */
static void draw_revocations(struct plan *p)
{
	const bool is_chosen = p->seed % 20 == 8 && p->seed > 100 && !ends_with_swap(p);

	p->faults[FAULT_REVOKE] = (is_chosen || p->seed / 10000 == 4) && !p->faults[FAULT_ROT];
	if (!p->faults[FAULT_REVOKE])
		return;
	p->old_level = FEATURE_LEVEL_LOGIN_EPOCHS - 1;
	if (p->access_grace.ns == 0 && (p->tenants == 0 || !p->faults[FAULT_UPGRADE]))
		p->access_grace = span_ms(2000);
	p->faults[FAULT_REVOKE] = p->access_grace.ns > 0;
}

/* One seed in six, if it kills nodes or hands over the leadership anyway. */
static void draw_quick_restarts(struct plan *p)
{
	p->faults[FAULT_QUICK_RESTART] = p->nodes >= rows[FAULT_QUICK_RESTART].nodes && p->seed % 6 == 2 &&
					 p->seed > 200 &&
					 (p->faults[FAULT_KILL] || p->faults[FAULT_TRANSFER]);
}

/* One seed in forty and most from 70000 to 79999, but none that was kept for an earlier bug or has a range of its own. */
static void draw_first_admins(struct plan *p)
{
	const bool is_chosen = p->seed % 40 == 23 && p->seed > 200 && (p->seed < 9000 || p->seed >= 100000);

	p->has_first_admins = (is_chosen || p->seed / 10000 == 7) && !p->installed && !ends_with_swap(p) &&
			      !p->faults[FAULT_ROT];
	if (!p->has_first_admins)
		return;
	p->faults[FAULT_UPGRADE] = false;
	if (p->access_grace.ns == 0)
		p->access_grace = span_ms(2000);
}

bool plan_is_disaster(uint64_t seed)
{
	return seed / 10000 == DISASTER_SEED / 10000 || seed >= FRESH_DISASTERS_SEED;
}

void plan_draw(struct plan *p, uint64_t seed, struct span length)
{
	struct random r = { seed * 2 + 1 };

	memset(p, 0, sizeof(*p));
	p->seed = seed;
	p->length = length;
	if (plan_is_disaster(seed)) {
		disaster_draw(p);
		return;
	}
	if (founders_have_seed(seed)) {
		founders_draw(p);
		return;
	}
	p->nodes = draw_nodes(&r);
	draw_faults(p, &r);
	draw_replica(p, &r);
	draw_quiet(p, &r);
	draw_network(p, &r);
	p->disk_least = dice_span_skewed(&r, span_us(20), span_us(1000));
	p->disk_most = dice_span_skewed(&r, p->disk_least, span_ms(5));
	p->disk_slow_most = dice_span_skewed(&r, span_ms(50), span_ms(3000));
	p->sweep_from = dice_skewed(&r, 1, 200);
	draw_clients(p, &r);
	draw_members(p, &r);
	draw_rot(p, &r);
	draw_lost(p, &r);
	if (!p->installed) {
		draw_clone(p, &r);
		draw_upgrade(p, &r);
	}
	draw_move(p, &r);
	draw_set_back(p, &r);
	draw_joins(p);
	draw_results(p);
	draw_past(p);
	draw_rebuild(p);
	draw_savings(p);
	draw_scrubs(p);
	draw_tenants(p);
	draw_etcd(p);
	draw_access(p);
	draw_values(p);
	draw_revocations(p);
	if (seed % 8 == 2)
		p->old_level = FEATURE_LEVEL_PREVIOUS;
	draw_first_admins(p);
	draw_archive(p);
	draw_delete_limits(p);
	draw_scarcity(p);
	draw_all_slow(p);
	draw_quick_restarts(p);
	/* One seed in eight and those from 9000 to 9999, but none that was kept for an earlier bug. */
	p->ships = (seed % 8 == 7 && seed > 200) || seed / 1000 == 9;
	quicken(p);
	priorities_draw(p);
}

/* A follower may have missed all that the clients wrote. To catch up in time while they go on, it must get entries several
 * times as fast as they come. A narrow window allows that only with short round trips, so the healing shortens them. Where
 * the fastest wires and the disks are too slow for that, the clients think longer. */
void plan_heal(struct plan *p)
{
	int64_t times = 2 + p->length.ns / PLAN_RECOVERY.ns, write_ns = p->think_most.ns / 2 / p->clients;
	int64_t trip_ns = window_entries(p) * write_ns / times, nodes_ns = 2 * p->turn.ns + p->disk_most.ns;

	p->lose = p->duplicate = p->reorder = p->delay = p->cancels = 0;
	if (p->window_bytes == 0)
		return;
	p->latency_most.ns = MAX(p->latency_least.ns, MIN(p->latency_most.ns, (trip_ns - nodes_ns) / 2));
	trip_ns = 2 * p->latency_most.ns + nodes_ns;
	p->think_most.ns = MAX(p->think_most.ns, trip_ns * times * 2 * p->clients / window_entries(p));
}

/* The other nodes are added, and so get the state by image. The clients send transactions only: the history of the other
 * keys has ended. */
#define SWAP_LENGTH span_ms(30000)

void plan_restore(struct plan *p)
{
	static const enum fault unfit[] = { FAULT_WIPE, FAULT_COPY, FAULT_ROT, FAULT_LOST, FAULT_CLONE,
		FAULT_SET_BACK, FAULT_UPGRADE, FAULT_MOVE, FAULT_RESTORE };

	for (size_t i = 0; i < countof(unfit); i++)
		p->faults[unfit[i]] = false;
	p->faults[FAULT_MEMBERS] = p->nodes > 1;
	p->restored = true;
	p->etcd = false;
	p->installed = p->swapped = ends_with_swap(p);
	p->faults[FAULT_MEMBERS] &= !p->swapped || p->nodes >= rows[FAULT_MEMBERS].nodes;
	p->seed = ~p->seed;
	p->length.ns = p->swapped ? SWAP_LENGTH.ns : p->length.ns / 6;
	p->members = p->swapped ? p->nodes : 1;
	p->message_bytes = p->window_bytes = 0;
}

void plan_command(const struct plan *p, struct buf *out)
{
	const char *between = " --only ";

	if (p->idle && !p->is_disaster && p->founding == FOUNDING_NONE) {
		buf_append_text(out, "build/tests/sim --long-times");
		return;
	}
	if (p->without == 0 && p->length.ns == PLAN_LENGTH.ns) {
		buf_printf(out, "make sim SEED=%" PRIu64, p->seed);
		return;
	}
	buf_printf(out, "build/tests/sim --verbose --seed %" PRIu64 " --seconds %d", p->seed,
	    (int)(span_to_ms(p->length) / 1000));
	for (int f = 0; f < FAULTS && p->without != 0; f++) {
		if (!p->faults[f])
			continue;
		buf_printf(out, "%s%s", between, rows[f].name);
		between = ",";
	}
	if (p->without != 0 && between[0] == ' ')
		buf_append_text(out, " --only none");
}

void plan_drop(struct plan *p, uint64_t without)
{
	p->without = without;
	for (int f = 0; f < FAULTS; f++)
		p->faults[f] = p->faults[f] && (without >> f & 1) == 0;
	/* The laws allow for limited disks where they allow for full ones. */
	p->faults[FAULT_SCARCE] &= p->faults[FAULT_FULL];
	p->lose = p->faults[FAULT_LOSE] ? p->lose : 0;
	p->duplicate = p->faults[FAULT_DUPLICATE] ? p->duplicate : 0;
	p->reorder = p->faults[FAULT_REORDER] ? p->reorder : 0;
	p->delay = p->faults[FAULT_DELAY] ? p->delay : 0;
	p->cancels = p->faults[FAULT_CANCEL] ? p->cancels : 0;
}

void plan_tell(const struct plan *p, struct buf *out)
{
	const char *between = "";

	if (p->founding != FOUNDING_NONE) {
		founders_tell(p, out);
		return;
	}
	buf_printf(out,
	    "%d nodes, election %d ms, %d clients, %d tenants%s, values to %zu, segments %d KiB, logs to %d "
	    "KiB, %s; ",
	    p->nodes, (int)span_to_ms(p->election), p->clients, p->tenants, p->etcd ? ", etcd's API" : "",
	    p->value_most, (int)(p->segment_bytes / 1024), (int)(p->log_budget / 1024),
	    p->in_order ? "in order" : "any order");
	for (int f = 0; f < FAULTS; f++) {
		if (!p->faults[f])
			continue;
		buf_printf(out, "%s%s", between, rows[f].text);
		between = ", ";
	}
	if (between[0] == '\0')
		buf_append_text(out, "no faults");
}
