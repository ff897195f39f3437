#ifndef COMMON_CLOCK_H
#define COMMON_CLOCK_H

#include <stdbool.h>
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

struct span span_ms(int64_t ms);
struct span span_us(int64_t us);
/* Whole milliseconds, rounded towards zero. */
int64_t span_to_ms(struct span s);
struct span span_times(struct span s, int64_t factor);

/* Saturates at INSTANT_NEVER. */
struct instant instant_add(struct instant t, struct span s);
/* From `from` to `to`; negative when `to` is earlier. */
struct span instant_between(struct instant from, struct instant to);
/* True when `t` is at or before `now`. */
bool instant_passed(struct instant t, struct instant now);
/* Rounded up; 0 if `t` has passed. */
uint32_t instant_seconds_until(struct instant t, struct instant now);
struct instant instant_least(struct instant a, struct instant b);

#endif
