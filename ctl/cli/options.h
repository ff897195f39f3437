#ifndef CTL_CLI_OPTIONS_H
#define CTL_CLI_OPTIONS_H

#include "common/clock.h"
#include "ctl/cli/catalog.h"

/* The values of the options in this process. A wrong value ends it with EXIT_USAGE. */

/* Checks the value, and keeps its plain form: "90m" for 1h30m. `origin` begins the error message. */
void option_set(enum option_id id, const char *value, const char *origin);
/* The `origin` of the value, for a message about a mistake that shows later. */
const char *option_origin(enum option_id id);
/* Gives the value of `from`, if it has one, to `to` instead. Refuses if both have one. */
void option_move(enum option_id from, enum option_id to);
bool option_given(enum option_id id);
/* Is it a limit that was given as "none"? It has no number then. */
bool option_is_none(enum option_id id);

/* These return the value, or else the default, or else NULL or 0. */
const char *option_text(enum option_id id);
uint64_t option_number(enum option_id id);
struct span option_span(enum option_id id);

/* Is it --output json? */
bool option_wants_json(void);
/* Refuses two options that contradict each other. */
void option_exclude(enum option_id a, enum option_id b);
/* Parses an argument as a number below 2^63. */
uint64_t argument_number(const char *text, const char *origin);
/* Parses an argument as a time, up to 366 days. */
struct span argument_time(const char *text, const char *origin);
/* Like argument_number(), for the id of a lease. It explains one that is written as etcdctl writes it. */
uint64_t argument_lease(const char *text, const char *origin);

/* The format of a message about an argument that is a prefix, or ends with one. */
#define ARGUMENT_NO_WILDCARD                                                                                 \
	"the * in \"%s\" is not a wildcard; leave it out to match everything that begins with the rest"

#endif
