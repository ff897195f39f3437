#ifndef CTL_CLIENT_CENSUS_H
#define CTL_CLIENT_CENSUS_H

#include "common/report/status_json.h"
#include "ctl/io/output.h"
#include "ctl/client/trip.h"

/* The nodes of a cluster, each by its own account: the endpoints, and the members that those know. All are asked at once. */

#define SITES_MOST 64

struct site {
	const char *name; /* its id, or else its address */
	const char *url;
	struct trip *trip; /* for its status */
	json_t *status; /* NULL: it gave none */
	json_t *member; /* its row in the view; NULL: it is no member */
};

struct census {
	struct site sites[SITES_MOST]; /* by name */
	size_t count;
	json_t *view; /* the most credible status, usually the leader's; NULL: no node gave one */
};

/* Waits for a node as long as `patience`. */
void census_take(struct census *c, struct span patience);
void census_free(struct census *c);
/* GETs a path from each site that gave its status; the other trips are NULL. census_forget() frees them. */
void census_fetch(const struct census *c, const char *path, struct trip *out[SITES_MOST]);
void census_forget(const struct census *c, struct trip *trips[SITES_MOST]);
/* A share of --timeout that leaves time for further rounds. */
struct span census_patience(void);
/* Ends the process with an explanation if no node gave its status. */
void census_require(const struct census *c);
/* Takes a census and requires that a node answers. A single endpoint that is silent is asked again. */
void census_demand(struct census *c);

/* Why it gave no status. */
const char *site_problem(const struct site *s);
/* Does it belong to another cluster than the view? */
bool site_is_foreign(const struct census *c, const struct site *s);

#endif
