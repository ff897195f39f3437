#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/report/log.h"
#include "worker/consensus/spare_check.h"
#include "worker/raft/config.h"
#include "worker/consensus/repair.h"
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
	bool told = r->others[0] != '\0' || r->conf->cluster_join[0] != '\0';
	struct raft_config c;
	bool others;

	if (k->members == NULL || !raft_config_get(&c, 1, k->members))
		return told || r->conf->cluster_members[0] != '\0';
	others = c.quorum.incoming.count > 1 || (told && k->members == k->identity.founding);
	raft_config_free(&c);
	return others;
}

/* Status 74 keeps the supervisor from starting the node again. */
__attribute__((noreturn)) static void refuse(enum replica_part part, const char *why)
{
	fatalx(EX_IOERR,
	    "%s is damaged, and the node does not repair itself: %s; every file is left as it is",
	    repair_part_name(part), why);
}

/* Returns the addresses of the other members, which the caller frees. Ends the process if this node must not be
 * repaired. */
static char *ask_others(const struct repair *r, enum replica_part part)
{
	struct repair_known k;
	struct spare_check q = { .conf = r->conf, .others = r->others };
	char *join, *why;

	if (r->conf->node_repair == REPAIR_NO)
		refuse(part, "[node] repair is no");
	repair_look(&k, r->disk, r->tables, part);
	if (k.identity.phase == IDENTITY_REMOVED)
		refuse(part, "it was removed from its cluster");
	if (r->conf->node_repair == REPAIR_AUTO && !knows_others(r, &k))
		refuse(part, "it knows of no other voters; if there are some, name them in [cluster] join");
	q.cluster = k.identity.cluster;
	q.incarnation = k.identity.incarnation;
	q.members = blob_bytes(k.members);
	log_warnx("%s is damaged: asking the others whether they can do without this node, for at most %d s",
	    repair_part_name(part), PATIENCE_MS / 1000);
	if (!spare_check_passes(&q, span_ms(PATIENCE_MS), &join, &why))
		refuse(part, why);
	repair_known_free(&k);
	return join;
}

static void lose_state(struct repair *r)
{
	char *suffix = repair_suffix(r->disk), *join = ask_others(r, PART_STATE);
	enum err e = tables_set_aside(r->tables, suffix);

	if (e != ERR_NOT_FOUND) /* the files of the state may be missing altogether */
		must_repair(e, "set the state aside");
	r->lost = xasprintf("its state was damaged and is set aside with the ending %s", suffix);
	log_warnx("the state is set aside with the ending %s, and another node will send a new one; remove "
		  "the old one when all is well",
	    suffix);
	free(join);
	free(suffix);
}

static void set_all_aside(struct repair *r, struct repair_note *n)
{
	must_repair(repair_set_aside(r->disk, r->tables, n->aside), "set everything aside");
	/* The stage changes only now. If the process ends before this, the next start renames the remaining files. */
	n->stage = REPAIR_JOIN;
	must_repair(repair_note_write(n, r->disk), "write its progress to DATA/repair");
	r->join = xstrdup(n->others);
	log_warnx("%s was damaged: log, identity and state are set aside with the ending %s, and this node "
		  "comes back "
		  "as another incarnation, by joining at %s; remove them when all is well",
	    repair_part_name(n->part), n->aside, n->others);
}

static void lose_everything(struct repair *r, enum replica_part part)
{
	struct repair_note n = { REPAIR_ASIDE, part, xstrdup(""), repair_suffix(r->disk),
		ask_others(r, part) };

	/* Write the note first. After a crash between two renames, the next start must continue the repair, and not
	 * mistake the remaining files for a new node. */
	must_repair(repair_note_write(&n, r->disk), "write its plan to DATA/repair");
	set_all_aside(r, &n);
	repair_note_free(&n);
}

void repair_damage(struct repair *r, enum replica_part part)
{
	if (part == PART_NONE || r->tried[part])
		refuse(part, "it was damaged before, and still is");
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
		r->join = xstrdup(n->others);
}

void repair_begin(struct repair *r, const struct conf *c, struct disk *d, struct tables *ts)
{
	struct repair_note n;
	enum err e = repair_note_read(&n, d);

	*r = (struct repair){ .conf = c, .disk = d, .tables = ts, .others = "" };
	if (e == ERR_NOT_FOUND)
		return;
	must_repair(e, "read DATA/repair");
	switch (n.stage) {
	case REPAIR_FOUND:
		log_warnx("damage was found while this node was running: %s", n.why);
		r->noted = true;
		r->others = n.others;
		repair_damage(r, n.part);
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
}
