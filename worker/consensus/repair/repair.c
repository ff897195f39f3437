#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/net/addr.h"
#include "common/os/disk_doubt.h"
#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "worker/consensus/repair/spare_check.h"
#include "worker/kv/format/feature.h"
#include "worker/consensus/repair/repair.h"
#include "worker/worker.h"

/* Ask the other nodes for this long whether they can do without this one. */
#define PATIENCE_MS 30000

static void must_repair(enum err e, const char *what)
{
	if (e != ERR_OK)
		fatalx(worker_status(e), "the repair cannot %s: %s", what, err_text(e));
}

/* Without the state, only the founders are known. The cluster may have grown since. */
static bool knows_others(const struct repair *r, const struct repair_known *k)
{
	bool told = r->others[0] != '\0' || r->conf->cluster_join[0] != '\0' ||
		    strchr(r->conf->etcd_initial_cluster, ',') != NULL;
	struct raft_config c;
	bool others;

	if (k->members == NULL || !raft_config_get(&c, 1, k->members))
		return told || r->conf->cluster_members[0] != '\0';
	others = c.quorum.incoming.count > 1 || (told && k->members == k->identity.founding);
	raft_config_free(&c);
	return others;
}

/* Status 74 keeps the supervisor from starting the node again, so it is only for bytes that were read and are wrong. */
__attribute__((noreturn)) static void refuse(const struct repair *r, enum replica_part part, const char *why)
{
	const bool may_pass = r->doubts_note || disk_in_doubt();
	const int status = may_pass ? EX_OSERR : EX_IOERR;

	log_end(status, "%s %s, and the node will not repair itself: %s; %s", repair_part_name(part),
	    may_pass ? "could not be read" : "is damaged", why,
	    may_pass ? "it will try again at the next start" : "all files are left unchanged");
	if (r->doubts_note)
		must_repair(repair_note_forget(r->disk), "remove DATA/repair");
	_exit(status);
}

/* Ends the process if this node must not be repaired. */
static struct spare_answer ask_others(const struct repair *r, enum replica_part part)
{
	struct repair_known k;
	struct spare_check q = { .conf = r->conf, .listener = r->listener, .others = r->others };
	struct spare_answer answer;
	bool may_have_grown;

	if (r->conf->node_repair == REPAIR_NO)
		refuse(r, part, etcd_words_of("[node] repair is no").text);
	repair_look(&k, r->disk, r->tables, part);
	if (k.identity.phase == IDENTITY_REMOVED)
		refuse(r, part, "it was removed from its cluster");
	if (k.has_lost_writes)
		refuse(r, part, "it holds acknowledged writes that its cluster has lost");
	q.seems_alone = r->conf->node_repair == REPAIR_AUTO && !knows_others(r, &k);
	/* If the founders are all that it knows, a member of the grown cluster may call. */
	may_have_grown = k.members != NULL && k.members == k.identity.founding;
	if (q.seems_alone && r->conf->etcd_peer_urls[0] == '\0' && !may_have_grown)
		refuse(r, part, etcd_words_of(SPARE_SEEMS_ALONE).text);
	assert(!k.keeps_log || part == PART_STATE);
	q.keeps_log = k.keeps_log;
	q.log_base = k.log_base;
	q.cluster = k.identity.cluster;
	q.incarnation = k.identity.incarnation;
	q.members = k.members;
	log_warnx("%s is damaged: asking the others whether they can do without this node, for at most %d s",
	    repair_part_name(part), PATIENCE_MS / 1000);
	if (!spare_check_passes(&q, span_ms(PATIENCE_MS), &answer))
		refuse(r, part, buf_text(&answer.why));
	buf_free(&answer.why);
	repair_known_free(&k);
	return answer;
}

/* The node knows the others only by their addresses, and is not among them itself. */
static void plan_join(struct repair *r, const struct repair_note *n)
{
	struct bytes list = bytes_text(n->peers), peer;
	struct buf data = { 0 };
	struct blob *members;

	raft_config_begin(&data, FEATURE_LEVEL_MOST);
	for (uint64_t number = 1; number < RAFT_MEMBERS_MAX && addr_next(&list, &peer); number++)
		raft_config_put(&data, FEATURE_LEVEL_MOST,
		    &(struct raft_member){ number, RAFT_VOTER, bytes_text("the member"), peer,
			.level = FEATURE_LEVEL_MOST, .listing = { .member_id = number, .unstarted = true } });
	members = blob_new(buf_bytes(&data));
	raft_config_free(&r->peers);
	raft_config_get(&r->peers, 0, members);
	blob_unref(members);
	buf_free(&data);
	free(r->join);
	r->join = xstrdup(n->others);
}

static void lose_state(struct repair *r)
{
	char *suffix = repair_suffix(r->disk);
	struct spare_answer answer = ask_others(r, PART_STATE);
	enum err e = tables_set_aside(r->tables, suffix);

	if (e != ERR_NOT_FOUND) /* the files of the state may be missing altogether */
		must_repair(e, "set the state aside");
	r->lost = xasprintf("its state was damaged and is set aside with the ending %s", suffix);
	log_warnx("the state was set aside with the suffix %s, and another node will send a snapshot; remove "
		  "the old state once this node is healthy: the files *%s in the data directory",
	    suffix, suffix);
	buf_free(&answer.http);
	buf_free(&answer.peers);
	free(suffix);
}

static void set_all_aside(struct repair *r, struct repair_note *n)
{
	assert(n->stage == REPAIR_ASIDE);
	must_repair(repair_set_aside(r->disk, r->tables, n->aside), "set everything aside");
	/* The stage changes only now. If the process ends before this, the next start renames the remaining files. */
	n->stage = REPAIR_JOIN;
	must_repair(repair_note_write(n, r->disk), "write its progress to DATA/repair");
	plan_join(r, n);
	log_warnx("%s was damaged: log, identity and state are set aside with the ending %s, and this node "
		  "comes back "
		  "as another incarnation, by joining at %s; remove them when all is well",
	    repair_part_name(n->part), n->aside, n->peers[0] != '\0' ? n->peers : n->others);
}

static void lose_everything(struct repair *r, enum replica_part part)
{
	struct spare_answer answer = ask_others(r, part);
	struct repair_note n = { REPAIR_ASIDE, part, xstrdup(""), repair_suffix(r->disk),
		xstrdup(buf_text(&answer.http)), xstrdup(buf_text(&answer.peers)) };

	assert(part == PART_LOG || part == PART_IDENTITY);
	/* Write the note first. After a crash between two renames, the next start must continue the repair, and not
	 * mistake the remaining files for a new node. */
	must_repair(repair_note_write(&n, r->disk), "write its plan to DATA/repair");
	set_all_aside(r, &n);
	repair_note_free(&n);
	buf_free(&answer.http);
	buf_free(&answer.peers);
}

void repair_damage(struct repair *r, enum replica_part part)
{
	if (part == PART_NONE || r->tried[part])
		refuse(r, part, "it is still corrupt after an earlier repair attempt");
	r->tried[part] = true;
	if (part == PART_STATE)
		lose_state(r);
	else
		lose_everything(r, part);
}

/* Keeps the note until the cluster has added this node again. */
static void look_for_place(struct repair *r, const struct repair_note *n)
{
	struct identity i;
	bool joined = identity_read(&i, r->disk) == ERR_OK && i.phase >= IDENTITY_FORMED;

	identity_free(&i);
	if (joined)
		must_repair(repair_note_forget(r->disk), "remove DATA/repair");
	else
		plan_join(r, n);
}

void repair_begin(struct repair *r, const struct conf *c, struct disk *d, struct tables *ts, int listener)
{
	struct repair_note n;
	enum err e = repair_note_read(&n, d);

	*r = (struct repair){ .conf = c, .disk = d, .tables = ts, .listener = listener, .others = "" };
	if (e == ERR_NOT_FOUND)
		return;
	must_repair(e, "read DATA/repair");
	switch (n.stage) {
	case REPAIR_FOUND:
		log_warnx("corruption was found while this node was running: %s", n.why);
		r->noted = true;
		r->others = n.others;
		r->doubts_note = strcmp(n.aside, REPAIR_UNREADABLE) == 0;
		repair_damage(r, n.part);
		r->doubts_note = false;
		r->others = "";
		break;
	case REPAIR_ASIDE:
		set_all_aside(r, &n);
		break;
	case REPAIR_JOIN:
		look_for_place(r, &n);
		break;
	}
	repair_note_free(&n);
}

void repair_done(struct repair *r)
{
	/* If this start has set everything aside, the note is a newer one, which is needed until the node has
	 * joined. */
	if (r->noted && r->join == NULL)
		must_repair(repair_note_forget(r->disk), "remove DATA/repair");
	free(r->lost);
	r->lost = NULL;
	disk_set_doubt(false);
}
