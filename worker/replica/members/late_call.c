#include "worker/replica/members/late_call.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/os/disk_doubt.h"
#include "common/crc.h"
#include "common/ipc/member_address.h"
#include "common/report/log.h"
#include "worker/replica/base/work.h"
#include "worker/replica/datadir/alone_note.h"
#include "worker/replica/requests/request.h"

struct late_call {
	struct alone_note note;
};

void late_call_init(struct replica *r)
{
	r->late_call = xcalloc(1, sizeof(*r->late_call));
}

/* ---- the leader ---- */

/* A single voter confirms itself, also when it is long forgotten. */
static bool has_roll(const struct replica *r, struct instant now)
{
	if (!takes_part(r) || !raft_confirmed(r->raft, now))
		return false;
	return raft_config(r->raft)->quorum.incoming.count > 1;
}

static uint32_t roll_entry(struct bytes id, struct bytes address)
{
	return crc32c(crc32c(crc32c(0, id), bytes_text("=")), address);
}

/* After a takeover, a member that has run only as etcd is unstarted, but has told its client URLs. */
static bool has_ever_run(const struct raft_member *m)
{
	return !m->listing.unstarted || m->listing.client_urls.size > 0;
}

void late_call_put_roll(const struct replica *r, struct instant now, struct buf *out)
{
	const struct raft_config *c = has_roll(r, now) ? raft_config_committed(r->raft) : NULL;
	struct raft_member m;

	for (size_t i = 0; c != NULL && i < c->count; i++)
		if (raft_config_find(c, c->members[i], &m) && has_ever_run(&m))
			wire_put_u32(out, roll_entry(m.id, m.peer));
}

/* ---- the node that is called ---- */

/* The name of another cluster's member may still lead here, and ids like etcd-0 are common. */
bool late_call_names_me(const struct replica *r, const struct peer_hello *hello)
{
	const uint32_t mine = roll_entry(bytes_text(r->identity.id), hello->dialed);

	for (struct reader reader = reader_of(hello->roll); reader.left >= sizeof(mine);)
		if (wire_get_u32(&reader) == mine)
			return member_is_at(bytes_text(r->o.peer), bytes_text(r->o.peer_urls), hello->dialed);
	return false;
}

static bool has_taken_over(const struct replica *r)
{
	return r->o.initial.etcd_source.size > 0;
}

static void bar_for_late_call(struct replica *r)
{
	char *why =
	    xasprintf("this node has stopped serving: it founded the cluster %016" PRIx64
		      " on %s, but it is a member of the running cluster %016" PRIx64
		      ". To return there, stop it, empty its data directory (what was written to it is "
		      "lost), and start it %s. To keep the new cluster instead, start it once with %s",
		r->identity.cluster, has_taken_over(r) ? "etcd's files" : "an empty data directory",
		r->late_call->note.caller, r->o.peer_urls[0] != '\0' ? "again" : "with --join",
		new_cluster_flag(r));

	log_errorx("%s", why);
	formation_move(r, FORMATION_BARRED_MEMBER, why);
}

enum err late_call_open(struct replica *r)
{
	struct alone_note *note = &r->late_call->note;
	enum err e;

	disk_set_doubt(false);
	e = alone_note_read(note, r->env.disk);
	/* A failed read may pass, and the note may bar this node. */
	if (e == ERR_DAMAGED && disk_in_doubt())
		return ERR_IO;
	/* Damage was logged. It may have hit a healthy cluster, which does not need the note. */
	if (e != ERR_OK)
		return e == ERR_NOT_FOUND || e == ERR_DAMAGED ? ERR_OK : e;
	/* A recovery or a repair has given the node another cluster, or an operator has confirmed this one. */
	if (note->cluster != r->identity.cluster || r->o.new_cluster) {
		*note = (struct alone_note){ 0 };
		return alone_note_forget(r->env.disk);
	}
	if (note->caller != 0 && takes_part(r))
		bar_for_late_call(r);
	return ERR_OK;
}

void late_call_expect(struct replica *r, uint64_t cluster)
{
	r->late_call->note.cluster = cluster;
}

struct call_work {
	struct work work;
	struct alone_note note;
};

static enum err run_call_note(struct replica *r, struct work *work)
{
	return alone_note_write(&((struct call_work *)work)->note, r->env.disk);
}

static void free_call_note(struct replica *r, struct work *work)
{
	(void)r;
	free(work);
}

static const struct work_kind call_kind = { run_call_note, NULL, free_call_note, PART_LOG, "the log" };

/* A cluster that has shrunk again remembers those that are gone. A quarantined node may only guess at its members. */
static bool is_still_alone(const struct replica *r)
{
	const struct raft_config *c = raft_config(r->raft);

	return c->quorum.incoming.count == 1 && c->quorum.outgoing.count == 0 && c->gone_count == 0 &&
	       r->quarantined == NULL;
}

bool late_call_hear(struct replica *r, const struct peer_hello *hello)
{
	struct call_work *w;

	if (r->late_call->note.cluster == 0 || !is_still_alone(r) || !late_call_names_me(r, hello))
		return false;
	if (has_taken_over(r) && hello->listed_cluster != raft_config(r->raft)->cluster_id)
		return false;
	r->late_call->note.caller = hello->cluster;
	bar_for_late_call(r);
	request_lose_state(r, r->formation_why);
	w = xcalloc(1, sizeof(*w));
	w->note = r->late_call->note;
	work_submit(r->log_lane, &call_kind, &w->work);
	return true;
}
