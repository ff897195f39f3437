#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/report/log.h"
#include "worker/offline/recover.h"
#include "worker/peer/probe.h"

#define PATIENCE_MS 5000
/* HAProxy's usual settings keep a connection for 20 s while they try a lost machine. */
#define PROXY_PATIENCE_MS 25000

int recovery_refuse(int status, const char *why)
{
	log_errorx("%s", why);
	return status;
}

static bool was_learner(const struct recovery *r)
{
	struct raft_member me;

	return raft_config_find(&r->members, r->identity.incarnation, &me) && (me.roles & RAFT_LEARNER) != 0;
}

void recovery_show(const struct recovery *r)
{
	const struct kv_meta *m = kv_meta(r->kv);

	printf("node %s of the cluster %016" PRIx64 ", incarnation %016" PRIx64 "\n", r->identity.id,
	    r->identity.cluster, r->identity.incarnation);
	if (r->wal != NULL)
		printf("  log    its last entry has index %" PRIu64 " of term %" PRIu64
		       "; the node has seen term %" PRIu64 "\n",
		    r->found.last.index, r->found.last.term, r->found.hard.term);
	printf("  state  has applied index %" PRIu64 " of term %" PRIu64 "\n", m->applied_index,
	    m->applied_term);
	if (r->note.stage == REPAIR_FOUND)
		printf("  CORRUPTION was found in %s, so prefer another survivor: %s\n"
		       "  but if this node's last entry is later than theirs, it has writes that they lack; "
		       "see \"Salvage the last node\" in STORAGE.md\n",
		    repair_part_name(r->note.part), r->note.why);
	if (was_learner(r))
		printf("  this node was a learner: it may lack writes that a quorum of the other members "
		       "acknowledged\n");
	if (r->again)
		printf("  an earlier recovery was interrupted; resuming it\n");
}

static size_t list_others(
    const struct recovery *r, struct peer_probe *list, struct raft_member *who, char **texts)
{
	size_t count = 0;

	for (size_t i = 0; i < r->members.count; i++) {
		struct raft_member *m = &who[count];

		if (!raft_config_find(&r->members, r->members.members[i], m) ||
		    bytes_equal(m->id, bytes_text(r->identity.id)))
			continue;
		texts[count] = bytes_dup_text(m->peer);
		list[count] = (struct peer_probe){ .address = texts[count] };
		count++;
	}
	return count;
}

/* A node of another cluster, or without one, is not the old member, even at its address. Something that
 * accepts connections without a hello may be a member whose process is stopped. */
static bool still_lives(const struct recovery *r, const struct peer_probe *x)
{
	return x->greeted ? x->cluster == r->identity.cluster || x->is_damaged : x->connected;
}

static void show_answer(const struct recovery *r, const struct raft_member *m, const struct peer_probe *x)
{
	printf("  %.*s at %s: ", (int)m->id.size, (const char *)m->id.data, x->address);
	if (x->is_damaged)
		printf("ANSWERS; it is corrupt, but may have newer data than this node\n");
	else if (still_lives(r, x))
		printf(x->greeted ? "ANSWERS\n" : "SOMETHING ANSWERS (%s)\n", x->why != NULL ? x->why : "");
	else if (x->greeted && x->cluster == 0)
		printf("now node %s, which has no cluster; the old member is gone\n", x->id);
	else if (x->greeted)
		printf("now node %s of another cluster; the old member is gone\n", x->id);
	else
		printf("no answer (%s)\n", x->why != NULL ? x->why : "?");
}

static bool is_silent(const struct peer_probe *x)
{
	return x->connected && !x->greeted;
}

/* Only time tells a stopped process from a proxy that has not given up yet. */
static void probe_silent_again(const struct conf *c, struct peer_probe *list, size_t count)
{
	struct peer_probe again[RAFT_MEMBERS_MAX];
	size_t silent = 0;

	for (size_t i = 0; i < count; i++)
		if (is_silent(&list[i]))
			again[silent++] = (struct peer_probe){ .address = list[i].address };
	if (silent == 0)
		return;
	printf("something accepts connections but does not respond like a Holdfast node; retrying, for at "
	       "most %d s\n",
	    PROXY_PATIENCE_MS / 1000);
	fflush(stdout);
	peer_probe_run(c, again, silent, span_ms(PROXY_PATIENCE_MS));
	for (size_t i = 0, next = 0; i < count; i++)
		if (is_silent(&list[i])) {
			peer_probe_free(&list[i], 1);
			list[i] = again[next++];
		}
}

int recovery_check_others(const struct recovery *r)
{
	struct peer_probe list[RAFT_MEMBERS_MAX];
	struct raft_member who[RAFT_MEMBERS_MAX];
	char *texts[RAFT_MEMBERS_MAX];
	size_t count = list_others(r, list, who, texts);
	int status = EX_OK;

	if (count == 0)
		return recovery_refuse(EX_USAGE,
		    "this node is already alone in its cluster: there is nothing to recover; start it");
	printf("asking the other members, for at most %d s\n", PATIENCE_MS / 1000);
	fflush(stdout);
	peer_probe_run(r->o->conf, list, count, span_ms(PATIENCE_MS));
	probe_silent_again(r->o->conf, list, count);
	for (size_t i = 0; i < count; i++) {
		show_answer(r, &who[i], &list[i]);
		fflush(stdout);
		if (!still_lives(r, &list[i]))
			continue;
		log_errorx("member %.*s at %s is still running: restart the other members, or replace them "
			   "through it. If all the others are permanently lost and you still want to recover "
			   "this node, stop that member permanently first; nothing was changed%s",
		    (int)who[i].id.size, (const char *)who[i].id.data, list[i].address,
		    is_silent(&list[i]) ? ". If only a proxy is left at that address, stop the proxy" : "");
		status = EX_UNAVAILABLE;
	}
	peer_probe_free(list, count);
	for (size_t i = 0; i < count; i++)
		free(texts[i]);
	return status;
}

void recovery_explain(const struct recovery *r)
{
	printf("Nobody answers. What follows is for the case that the other members are lost FOR GOOD:\n"
	       "- this node becomes the only member of the new cluster %016" PRIx64
	       "; the old members can never rejoin it and will be rejected\n",
	    r->plan.next.cluster);
	if (r->wal != NULL && r->found.last.index > kv_meta(r->kv)->applied_index)
		printf("- its entire log is treated as committed, including %" PRIu64
		       " unconfirmed %s at its end, which may have been acknowledged\n",
		    r->found.last.index - kv_meta(r->kv)->applied_index,
		    r->found.last.index - kv_meta(r->kv)->applied_index == 1 ? "entry" : "entries");
	printf("- writes that only the other members had are lost\n"
	       "- the history of past revisions is discarded\n"
	       "- its revision rises to %" PRIu64 " or more, so that no revision is issued twice\n"
	       "- its old log and identity are kept in %s as log.%s and identity.%s\n",
	    r->plan.base.index, r->o->conf->node_data, r->plan.aside, r->plan.aside);
}

int recovery_ask(bool yes)
{
	char line[16] = "";

	/* A pipe buffers the consequences, which must come before any error. */
	fflush(stdout);
	if (yes)
		return EX_OK;
	if (isatty(STDIN_FILENO) == 0)
		return recovery_refuse(
		    EX_USAGE, "there is no terminal to prompt on; confirm with --yes; nothing was changed");
	printf("Type yes to do it: ");
	fflush(stdout);
	if (fgets(line, sizeof(line), stdin) != NULL && strcmp(line, "yes\n") == 0)
		return EX_OK;
	return recovery_refuse(EX_USAGE, "cancelled; nothing was changed");
}

void recovery_show_end(const struct recovery *r)
{
	const struct conf *c = r->o->conf;

	printf("node %s is the new cluster %016" PRIx64 "\n"
	       "it goes on after revision=%" PRIu64 "\n",
	    c->node_id, r->plan.next.cluster, r->plan.base.index);
	if (r->note.stage == REPAIR_FOUND) {
		printf("this node had found corruption in its data, and no other member can repair it now:\n"
		       "export its keys, import them into a new cluster, and keep all old data directories "
		       "until that is done\n");
		return;
	}
	printf("next:\n"
	       "1. start this node as usual, and check its data\n"
	       "2. empty the data directories of the other members, or use new machines, and start each with "
	       "--join %s\n"
	       "3. when all is well, remove log.%s and identity.%s from %s\n",
	    c->http_advertise, r->plan.aside, r->plan.aside, c->node_data);
}
