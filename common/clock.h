#ifndef COMMON_CLOCK_H
#define COMMON_CLOCK_H

#include <stdint.h>

/*
 * Time that passes, including suspension (CLOCK_BOOTTIME), never the time of day. Instants and durations have
 * different types, so that the compiler can tell them apart. Only the processes' main files and the loop read the
 * clock; all other code is passed `now`.
 */
struct instant {
	int64_t ns;
};

struct span {
	int64_t ns;
};

/* An instant that never comes. */
#define INSTANT_NEVER ((struct instant){ INT64_MAX })

struct instant clock_now(void);
/* The exception: the time of day, in milliseconds of Unix time. It may step, so it is for people only. */
uint64_t clock_wall_ms(void);

static inline struct span span_ms(int64_t ms);
static inline struct span span_us(int64_t us);
/* Whole milliseconds, rounded towards zero. */
static inline int64_t span_to_ms(struct span s);
static inline struct span span_times(struct span s, int64_t factor);

/* Saturates at INSTANT_NEVER. */
static inline struct instant instant_add(struct instant t, struct span s);
/* From `from` to `to`; negative when `to` is earlier. */
static inline struct span instant_between(struct instant from, struct instant to);
/* True when `t` is at or before `now`. */
static inline bool instant_passed(struct instant t, struct instant now);
/* Rounded up; 0 if `t` has passed. */
uint32_t instant_seconds_until(struct instant t, struct instant now);
static inline struct instant instant_least(struct instant a, struct instant b);

/* --- inline, because each request calls them many times --- */

static inline struct span span_ms(int64_t ms)
{
	return (struct span){ ms * 1000000 };
}

static inline struct span span_us(int64_t us)
{
	return (struct span){ us * 1000 };
}

static inline int64_t span_to_ms(struct span s)
{
	return s.ns / 1000000;
}

static inline struct span span_times(struct span s, int64_t factor)
{
	return (struct span){ s.ns * factor };
}

static inline struct instant instant_add(struct instant t, struct span s)
{
	if (s.ns > 0 && t.ns > INT64_MAX - s.ns)
		return INSTANT_NEVER;
	return (struct instant){ t.ns + s.ns };
}

static inline struct span instant_between(struct instant from, struct instant to)
{
	return (struct span){ to.ns - from.ns };
}

static inline bool instant_passed(struct instant t, struct instant now)
{
	return t.ns <= now.ns;
}

static inline struct instant instant_least(struct instant a, struct instant b)
{
	return a.ns <= b.ns ? a : b;
}

#endif
