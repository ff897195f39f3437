#include "worker/api/native/probe_etcd.h"

static bool is_probed(const struct answer *a, enum check_bit check)
{
	return (a->note->excluded_checks & check) == 0;
}

static bool is_corrupt(const struct status_node *n)
{
	return n->quarantined.size > 0 || n->disputed != 0;
}

/* A full disk does not count: clients must reach the node to delete. */
int probe_etcd_readyz(const struct answer *a, struct buf *body)
{
	const struct status_node *n = &a->status;
	const char *unserved = n->leader == 0 ? "etcdserver: no leader" : "etcdserver: request timed out";
	const struct {
		bool asked;
		const char *name, *failure;
	} results[] = {
		{ is_probed(a, CHECK_TRUST), "data_corruption",
		    is_corrupt(n) ? "alarm activated: CORRUPT" : NULL },
		{ is_probed(a, CHECK_ANSWER), "serializable_read", NULL },
		{ is_probed(a, CHECK_READS), "linearizable_read",
		    n->served && n->leader != 0 ? NULL : unserved },
		/* Only at its own path, because a learner serves clients. */
		{ ~a->note->excluded_checks == CHECK_MEMBER, "non_learner",
		    n->role == ROLE_LEARNER ? "not supported for learner" : NULL },
	};
	bool ready = true;

	for (size_t i = 0; i < countof(results); i++) {
		if (!results[i].asked)
			continue;
		ready &= results[i].failure == NULL;
		if (results[i].failure != NULL)
			buf_printf(body, "[-]%s failed: %s\n", results[i].name, results[i].failure);
		else
			buf_printf(body, "[+]%s ok\n", results[i].name);
	}
	if (!ready)
		return 503;
	if (!a->note->verbose)
		buf_clear(body);
	buf_append_text(body, "ok\n");
	return 200;
}

int probe_etcd_health(const struct answer *a, struct buf *body)
{
	const struct status_node *n = &a->status;
	const char *reason = "";

	if (is_probed(a, CHECK_ROOM) && (n->full || n->alarm))
		reason = "ALARM NOSPACE";
	else if (is_probed(a, CHECK_TRUST) && is_corrupt(n))
		reason = "ALARM CORRUPT";
	else if (is_probed(a, CHECK_READS) && n->leader == 0)
		reason = "RAFT NO LEADER";
	else if (is_probed(a, CHECK_READS) && !n->served)
		reason = "RANGE ERROR:etcdserver: request timed out";
	buf_printf(
	    body, "{\"health\":\"%s\",\"reason\":\"%s\"}", reason[0] == '\0' ? "true" : "false", reason);
	return reason[0] == '\0' ? 200 : 503;
}
