#include "worker/consensus/joining/membership_report.h"

#include <inttypes.h>

#include "common/conf/etcd_mode.h"
#include "common/report/log.h"
#include "worker/raft/raft.h"

void membership_report_send(struct worker *w, enum membership_state state, const char *text)
{
	ipc_send_membership(w->supervisor, &(struct ipc_membership){ (uint8_t)state, bytes_text(text) });
	ipc_flush(w->supervisor);
}

static void log_leadership(
    struct membership_report *told, const struct replica *r, const struct replica_view *v)
{
	struct raft_member self;

	if (!v->leads || told->led_term == v->term ||
	    !raft_config_find(raft_config(replica_raft(r)), v->incarnation, &self))
		return;
	told->led_term = v->term;
	log_info("%" PRIx64 " became leader at term %" PRIu64, raft_member_id(&self), v->term);
}

/* Bitnami's scripts start a member on trial, and wait without a limit for one of etcd's two phrases. */
void membership_report_turn(struct membership_report *told, struct worker *w, const struct replica *r)
{
	struct replica_view v;

	if (!etcd_mode_has(w->conf, ETCD_MODE_MEMBERSHIP_REPORT) || told->removed)
		return;
	v = replica_view(r);
	log_leadership(told, r, &v);
	if (v.removed) {
		told->removed = true;
		log_warnx("the member has been permanently removed from the cluster");
	} else if (!told->established && replica_is_established(r)) {
		told->established = true;
		if (raft_config(replica_raft(r))->quorum.incoming.count > 1 || !v.leads)
			log_info(
			    "established TCP streaming connection with remote peer, and knows the leader");
	} else {
		return;
	}
	membership_report_send(w, told->removed ? MEMBERSHIP_REMOVED : MEMBERSHIP_ESTABLISHED, "");
}
