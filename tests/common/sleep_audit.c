#include "tests/common/sleep_audit.h"

#include <assert.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>

#include "worker/replica/base/transport.h"
#include "worker/replica/base/work.h"
#include "worker/replica/parts.h"
#include "worker/replica/requests/pending.h"
#include "worker/replica/state/state.h"

static char finding[200];
static const char *audited; /* the name of the part */

static void note_finding(const char *what)
{
	if (finding[0] == '\0')
		snprintf(finding, sizeof(finding), "the part %s of parts.def was not woken, but %s", audited,
		    what);
}

/* --- the outside of a skipped step --- */

static void trap_answer(void *arg, uint32_t client, const struct ipc_answer *answer)
{
	(void)arg, (void)client, (void)answer;
	note_finding("has an answer for a client");
}

static void trap_hello(struct transport *t, const struct peer_hello *hello)
{
	(void)t, (void)hello;
	note_finding("has a new hello");
}

static void trap_peers(struct transport *t, const struct bytes *addresses, size_t count)
{
	(void)t, (void)addresses, (void)count;
	note_finding("has peers to dial");
}

static bool trap_frame(struct transport *t, uint64_t to, struct rope frame)
{
	(void)t, (void)to, (void)frame;
	note_finding("has a frame to send");
	return false;
}

/* --- its inside --- */

struct workload {
	uint64_t works, requests, last_index;
	const struct pending *unrouted;
};

static struct workload workload_of(const struct replica *r)
{
	const struct work_lane *lanes[] = { r->log_lane, r->maintenance_lane, r->image_lane, r->space_lane };
	struct workload w = { state_work_count(r), r->pendings->count, 0,
		pending_first(r->pendings, STAGE_NEW) };

	for (size_t i = 0; i < countof(lanes); i++)
		w.works += lanes[i] != NULL ? work_count(lanes[i]) : 0;
	if (r->raft != NULL)
		w.last_index = raft_view(r->raft).last.index;
	return w;
}

/* A piece of memory that a step must leave alone. */
struct watched {
	const void *data;
	size_t size;
	const char *what;
};

static void run_watched(struct replica *r, part_step *step, const struct watched *list, size_t count)
{
	static uint8_t copies[256 * 1024];
	const struct workload before = workload_of(r);
	struct workload after;
	uint8_t *at = copies;

	for (size_t i = 0; i < count; at += list[i++].size) {
		assert(list[i].size <= (size_t)(copies + sizeof(copies) - at));
		memcpy(at, list[i].data, list[i].size);
	}
	step(r);
	after = workload_of(r);
	if (memcmp(&before, &after, sizeof(after)) != 0)
		note_finding("has work for a lane, for raft or for the requests");
	at = copies;
	for (size_t i = 0; i < count; at += list[i++].size)
		if (memcmp(at, list[i].data, list[i].size) != 0)
			note_finding(list[i].what);
}

static void audit_step(struct replica *r, const struct skipped_part *p)
{
	static const struct transport_ops ops = {
		.set_hello = trap_hello, .set_peers = trap_peers, .send = trap_frame
	};
	struct transport traps = { .ops = &ops };
	const struct replica_env env = r->env;
	struct watched list[3] = { { r, sizeof(*r), "changes struct replica" } };
	size_t count = 1;

	if (p->data != NULL)
		list[count++] =
		    (struct watched){ p->data, malloc_usable_size(p->data), "changes its struct" };
	/* The metrics are too large to be compared for every part. */
	if (strstr(p->name, "gauges") != NULL)
		list[count++] = (struct watched){ r->metrics, sizeof(*r->metrics), "changes a metric" };
	r->env.answer = trap_answer;
	r->env.transport = &traps;
	run_watched(r, p->step, list, count);
	r->env = env;
}

static void audit_part(struct replica *r, const struct skipped_part *p)
{
	audited = p->name;
	if (p->step != NULL)
		audit_step(r, p);
	else if (p->deadline != NULL && p->deadline(r).ns < p->remembered.ns)
		note_finding("has an earlier deadline than the remembered one");
}

const char *sleep_audit_flush(struct replica *r, struct instant now)
{
	finding[0] = '\0';
	r->schedule->audit = audit_part;
	replica_flush(r, now);
	r->schedule->audit = NULL;
	return finding[0] != '\0' ? finding : NULL;
}
