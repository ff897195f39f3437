#include "worker/consensus/membership_report.h"

#include "common/report/log.h"
#include "worker/raft/raft.h"

void membership_report_send(struct worker *w, enum membership_state state, const char *text)
{
	ipc_send_membership(w->supervisor, &(struct ipc_membership){ (uint8_t)state, bytes_text(text) });
	ipc_flush(w->supervisor);
}

/* Bitnami's scripts start a member on trial, and wait without a limit for one of etcd's two phrases. */
void membership_report_turn(struct membership_report *told, struct worker *w, const struct replica *r)
{
	if (!w->conf->etcd_process || told->removed)
		return;
	if (replica_view(r).removed) {
		told->removed = true;
		log_warnx("the member has been permanently removed from the cluster");
	} else if (!told->established && replica_is_established(r)) {
		told->established = true;
		if (raft_config(replica_raft(r))->quorum.incoming.count > 1 || !replica_view(r).leads)
			log_info(
			    "established TCP streaming connection with remote peer, and knows the leader");
	} else {
		return;
	}
	membership_report_send(w, told->removed ? MEMBERSHIP_REMOVED : MEMBERSHIP_ESTABLISHED, "");
}
