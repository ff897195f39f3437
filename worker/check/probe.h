#ifndef WORKER_CHECK_PROBE_H
#define WORKER_CHECK_PROBE_H

#include "common/conf/conf.h"
#include "common/net/addr.h"
#include "worker/raft/config.h"

/* Calls one peer URL, at which etcd or Holdfast may answer, and judges whether two nodes of Holdfast could use it. It asks etcd for
 * its members, which changes nothing, and says no hello to Holdfast. Everything here blocks without a deadline. */

struct probe_plan {
	const struct conf *conf;
	const struct raft_config *members; /* or NULL */
	uint64_t cluster_id;
	struct bytes url;
	bool is_own; /* it is a URL of this member */
	bool
	    is_dialed_in_plain; /* the others reach this member without TLS, so they can dial reverse connections */
};

struct probe_result {
	enum probe_outcome {
		PROBE_SILENT, /* nothing has answered */
		PROBE_UNFIT, /* the URL is of no use, whatever is running */
		PROBE_GOOD,
	} outcome;
	char why[512]; /* unless it is good, a clause with the cause and perhaps a remedy */
	/* For a URL of this member: */
	bool is_listened_on; /* one of the listeners has its address */
	bool is_local; /* this machine has its address */
};

/* Fills *out as it goes, so that it is valid also if the process is ended. */
void probe_url(const struct probe_plan *plan, struct probe_result *out);
/* Appends the body of etcd's answer to a GET, whatever its status. False: there is none. */
bool probe_get(const struct probe_plan *plan, const char *path, const char *body, struct buf *out);
/* Does anything accept a connection at [peer] listen? */
bool probe_own_listener(const struct conf *c);

#endif
