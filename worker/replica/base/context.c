#include "worker/replica/base/context.h"

#include <stdlib.h>
#include <sysexits.h>

#include "common/os/disk_doubt.h"
#include "worker/replica/datadir/repair_note.h"
#include "worker/replica/base/peer_meter.h"

struct lane_failure {
	enum err error;
	enum replica_part part;
	const char *what;
	bool in_doubt; /* disk_in_doubt() on that lane */
};

static enum replica_part failed_part(struct replica *r)
{
	const struct lane_failure *f = atomic_load(&r->lane_failure);

	return f != NULL ? f->part : PART_NONE;
}

static bool is_failure_in_doubt(struct replica *r)
{
	const struct lane_failure *f = atomic_load(&r->lane_failure);

	return f != NULL ? f->in_doubt : disk_in_doubt();
}

void fail_with(struct replica *r, int status, const char *why)
{
	if (r->failed)
		return;
	r->failed = true;
	r->env.fatal(r->env.arg, status, why);
}

static void put_http_addresses(const struct replica *r, struct buf *out)
{
	struct raft_members all = raft_members_of(blob_bytes(raft_config(r->raft)->data));
	struct raft_member m;

	while (raft_members_next(&all, &m))
		if ((m.roles & RAFT_GONE) == 0 && m.incarnation != r->identity.incarnation && m.http.size > 0)
			buf_printf(out, "%s%.*s", out->size > 0 ? ", " : "", (int)m.http.size,
			    (const char *)m.http.data);
}

/* Leaves a note, so that the next start repairs this node from the others. Only if there are others to repair it
 * from. The note names them, because a damaged state cannot. */
static bool leave_to_repair(struct replica *r, const char *why)
{
	struct repair_note n = { REPAIR_FOUND, failed_part(r), (char *)why, (char *)"", NULL, (char *)"" };
	struct buf others = { 0 };
	enum err e;

	if (!r->o.repairs || n.part == PART_NONE || r->raft == NULL ||
	    raft_config(r->raft)->quorum.incoming.count < 2)
		return false;
	if (is_failure_in_doubt(r))
		n.aside = (char *)REPAIR_UNREADABLE;
	put_http_addresses(r, &others);
	n.others = (char *)buf_text(&others);
	e = repair_note_write(&n, r->env.disk);
	buf_free(&others);
	return e == ERR_OK;
}

void fail_by(struct replica *r, enum err e, const char *what)
{
	char *why = xasprintf("%s failed: %s", what, err_text(e));
	int status = EX_OSERR;

	/* These two are not cured by a restart, so the status tells the supervisor not to try. A failed sync or read may be. */
	if (e == ERR_VERSION)
		status = EX_CONFIG;
	else if (e == ERR_DAMAGED && !r->failed)
		status = leave_to_repair(r, why) ? EX_SOFTWARE : is_failure_in_doubt(r) ? EX_OSERR : EX_IOERR;
	fail_with(r, status, why);
	free(why);
}

void lanes_note(struct replica *r, enum replica_part part, const char *what, enum err e)
{
	struct lane_failure *f, *none = NULL;

	if (e == ERR_OK)
		return;
	f = xmalloc(sizeof(*f));
	*f = (struct lane_failure){ e, part, what, disk_in_doubt() };
	/* The first error is the cause; later ones may only follow from it. */
	if (!atomic_compare_exchange_strong(&r->lane_failure, &none, f))
		free(f);
}

enum err lanes_error(struct replica *r)
{
	const struct lane_failure *f = atomic_load(&r->lane_failure);

	return f != NULL ? f->error : ERR_OK;
}

void fail_by_lanes(struct replica *r)
{
	const struct lane_failure *f = atomic_load(&r->lane_failure);

	fail_by(r, f->error, f->what);
}

bool send_frame(struct replica *r, uint64_t to)
{
	const struct rope frame = rope_of(buf_bytes(&r->frame), buf_bytes(&r->frame_loans));
	bool sent = transport_send(r->env.transport, to, frame);

	peer_meter_sent(r, to, rope_size(frame), sent);
	buf_clear(&r->frame);
	buf_clear(&r->frame_loans);
	return sent;
}

uint64_t unused_number(struct replica *r)
{
	return r->next_number++;
}

bool is_known_member(const struct replica *r, uint64_t incarnation)
{
	return raft_config_has(raft_config(r->raft), incarnation) ||
	       raft_config_has(raft_config_committed(r->raft), incarnation);
}

const char *join_flag(const struct replica *r)
{
	return r->o.peer_urls[0] != '\0' ? "--initial-cluster-state=existing" : "--join";
}

const char *new_cluster_flag(const struct replica *r)
{
	if (r->o.peer_urls[0] != '\0')
		return "--holdfast-new-cluster";
	return r->o.joins ? "--new-cluster in place of [cluster] join" : "--new-cluster";
}

bool leads(const struct replica *r)
{
	return r->raft != NULL && raft_view(r->raft).role == RAFT_LEADER;
}

struct instant lane_now(const struct replica *r)
{
	return r->env.clock == NULL ? (struct instant){ 0 } : r->env.clock(r->env.arg);
}
