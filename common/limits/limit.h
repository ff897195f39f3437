#ifndef COMMON_LIMITS_LIMIT_H
#define COMMON_LIMITS_LIMIT_H

#include <stdint.h>
#include <sys/param.h>

/*
 * The two rules by which clients share the limits of limit.def (docs/decisions/0085). A lone client may use a limit up. Beyond it,
 * limit_admits() lets a modest client overdraw, and limit_displaces() says whether another client must give way.
 * The memory limits admit by a rule of their own (memory_pool.h). The functions are pure: the caller counts.
 */
enum limit {
	LIMIT_NONE,
/* The counted rows come first, so that an account needs no room for the others. */
#define COUNTED(NAME, ...) LIMIT_##NAME,
#define LIMIT(...)
#include "common/limits/limit.def"
	LIMIT_FIRST_UNCOUNTED,
	LIMIT_LAST_COUNTED = LIMIT_FIRST_UNCOUNTED - 1,
#define COUNTED(...)
#define LIMIT(NAME, ...) LIMIT_##NAME,
#include "common/limits/limit.def"
	LIMIT_COUNT
};

/* The size of LIMIT_UNAPPLIED_BYTES, for assertions at compile time. */
#define UNCOMMITTED_BYTES_DEFAULT (64 * 1024 * 1024)

/* The part of LIMIT_FLIGHTS that watches and waiters leave to other requests. */
#define HTTP_FLIGHTS_SPARE ((size_t)65536)

/* The numbers of a row. */
struct limit_rule {
	uint64_t part, fixed, modest, overdraft;
};

struct limit_use {
	uint64_t size; /* of the limit */
	uint64_t by_all, by_client; /* what is in use: by all clients, and by the one that asks */
};

static inline struct limit_rule limit_rule_of(enum limit which)
{
	static const struct limit_rule rules[LIMIT_COUNT] = {
		{ 0 },
#define LIMIT_RULE(NAME, name, scope, client, action, option, part, fixed, modest, overdraft, ...)           \
	{ part, fixed, modest, overdraft },
#define COUNTED LIMIT_RULE
#define LIMIT(...)
#include "common/limits/limit.def"
#define COUNTED(...)
#define LIMIT LIMIT_RULE
#include "common/limits/limit.def"
#undef LIMIT_RULE
	};

	return rules[which];
}

/* Returns the size of a limit whose option has this value. */
static inline uint64_t limit_size(enum limit which, uint64_t option)
{
	return option / limit_rule_of(which).part + limit_rule_of(which).fixed;
}

/* Returns the most that all clients together can have, with the overdraft. */
static inline uint64_t limit_ceiling(enum limit which, uint64_t size)
{
	const uint64_t overdraft = limit_rule_of(which).overdraft;

	return size + (overdraft > 0 ? howmany(size, overdraft) : 0);
}

/* Is the client modest, and is there room for `more` below the ceiling? */
static inline bool limit_spares(enum limit which, struct limit_use use, uint64_t more)
{
	const uint64_t modest = limit_rule_of(which).modest;

	return modest > 0 && use.by_client < howmany(use.size, modest) &&
	       use.by_all + more <= limit_ceiling(which, use.size);
}

/* May the client add `more`? */
static inline bool limit_admits(enum limit which, struct limit_use use, uint64_t more)
{
	return use.by_all + more <= use.size || limit_spares(which, use, more);
}

/* Must a client that holds `held` of a full limit give way? It must have more than a modest client, and more than `rival`, which
 * stands for the client that needs the room. */
static inline bool limit_displaces(enum limit which, uint64_t size, uint64_t held, uint64_t rival)
{
	const uint64_t modest = limit_rule_of(which).modest;

	return held > rival && (modest == 0 || held > size / modest);
}

#endif
