#include "worker/consensus/etcd_takeover.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/format/etcd_guard.h"
#include "common/report/log.h"
#include "worker/consensus/initial_cluster.h"
#include "worker/consensus/membership_report.h"
#include "worker/offline/etcd_load.h"

/* Nodes that are started together have found each other by then. */
#define TELL_EVERY span_ms(3000)

struct etcd_takeover {
	struct takeover rule;
	struct worker *worker;
	const char *path;
	struct disk *disk; /* at that path */
	struct etcd_guard guard;
	struct file_work work;
	struct etcd_directory directory; /* stays open, so that etcd cannot change what was read */
	struct etcd_load load;
	struct raft_config members;
	struct new_cluster plan;
	struct instant tell_at;
	char *told;
};

static void require_etcd_files(struct etcd_takeover *t)
{
	if (t->work.error != ERR_OK)
		fatalx(EX_IOERR, "cannot take over %s: %s; %s", t->path, buf_text(&t->work.why),
		    t->rule.own.locked ? "etcd is locked out, but its files are unchanged"
				       : "nothing of etcd's was changed");
}

static void save_guard(const struct etcd_takeover *t)
{
	worker_must(etcd_guard_write(&t->guard, t->disk), "write " ETCD_GUARD_PATH " in", t->path);
}

static void on_takeover_step(struct takeover *rule, struct bytes founders)
{
	struct etcd_takeover *t = (struct etcd_takeover *)rule;

	t->guard.vote = rule->own.vote;
	buf_append(&t->guard.founders, founders);
	save_guard(t);
	log_info("etcd is locked out of %s vote=%" PRIx64, t->path,
	    rule->is_source ? rule->own.member : rule->own.vote);
	if (rule->is_source)
		membership_report_send(t->worker, MEMBERSHIP_IMPORTS, "");
}

static void on_etcd_progress(void *arg, const char *doing, uint64_t done, uint64_t total)
{
	worker_progress(arg, doing, done, total);
}

/* --- before the election --- */

/* A vote was for a cluster that is now given up. */
static void keep_only_own_member(struct etcd_takeover *t)
{
	struct etcd_directory *d = &t->directory;

	if (!etcd_members_keep_only(&d->members, d->wal.member_id))
		work_fail(&t->work, ERR_CONFLICT, "its log does not have it as a member");
	buf_clear(&d->voter_sets);
	buf_clear(&t->guard.founders);
	t->guard.vote = 0;
}

static void stand_for_election(struct etcd_takeover *t, struct initial_cluster *initial)
{
	const struct conf *c = t->worker->conf;
	struct etcd_directory *d = &t->directory;
	const struct etcd_member *own;

	if (c->etcd_take_over_alone)
		keep_only_own_member(t);
	blob_unref(initial->members);
	if (initial_cluster_of_etcd(c, d, initial))
		etcd_load_check(&t->load);
	require_etcd_files(t);
	raft_config_get(&t->members, 0, initial->members);
	own = etcd_members_find(&d->members, d->wal.member_id);
	t->rule = (struct takeover){
		.own = { d->wal.cluster_id, d->wal.member_id, d->wal.last.term, d->wal.last.index,
		    t->guard.vote, .locked = t->rule.own.locked },
		.voter_sets = buf_bytes(&d->voter_sets),
		.is_voter = own != NULL && !own->learner,
		.save = on_takeover_step,
	};
	initial->takeover = &t->rule;
	log_info("%s has data of etcd cluster=%" PRIx64 " member=%" PRIx64 " last=%" PRIu64 ".%" PRIu64
		 " members=%zu",
	    t->path, d->wal.cluster_id, d->wal.member_id, d->wal.last.term, d->wal.last.index,
	    d->members.count);
}

/* --- the source --- */

/* Is this node the source of the cluster that is asked for? Then it sets *own. */
static bool is_elected_source(const struct etcd_takeover *t, struct raft_member *own)
{
	struct raft_members all = raft_members_of(buf_bytes(&t->guard.founders));
	bool found = false;
	size_t count = 0;

	for (struct raft_member m; raft_members_next(&all, &m); count++)
		if (m.incarnation == t->plan.next.incarnation) {
			*own = m;
			found = true;
		}
	return found && (count == 1 || !t->worker->conf->etcd_take_over_alone);
}

/* Until the others have its state, they know only the source as a member. Otherwise they could elect one of themselves, without
 * any keys. */
static void plan_cluster_of_source(struct new_cluster *plan, const struct raft_member *own)
{
	struct buf alone = { 0 };

	raft_config_begin(&alone, own->level);
	raft_config_put(&alone, own->level, own);
	blob_unref(plan->next.founding);
	plan->next.founding = blob_new(buf_bytes(&alone));
	plan->next.cluster = identity_new_cluster();
	plan->work = NEW_CLUSTER_RESTORE;
	buf_free(&alone);
}

static enum err fill_from_etcd(void *arg, struct table *table)
{
	struct etcd_takeover *t = arg;

	return etcd_load_state(&t->load, &t->plan, table)
		   ? etcd_load_begin_cluster(&t->load, &t->plan, table, buf_bytes(&t->guard.founders))
		   : t->work.error;
}

static void import_as_source(struct etcd_takeover *t, struct tables *tables)
{
	log_info("this member has etcd's newest data, and imports it");
	if (work_ok(&t->work, new_cluster_note(&t->plan, t->load.disk)) &&
	    work_ok(&t->work, new_cluster_replace_state(tables, fill_from_etcd, t)))
		work_ok(&t->work, new_cluster_finish(&t->plan, t->load.disk, t->worker->conf->log_segment));
	require_etcd_files(t);
	log_info("etcd's data is imported revision=%" PRIu64, t->load.meta.revision);
}

/* --- the start --- */

enum takeover_stage { TAKEOVER_ELECTION, TAKEOVER_IMPORT, TAKEOVER_CLUSTER };

/* Compares the guard with the node's own files, and ends the process if they do not fit. For an import it makes the plan. */
static enum takeover_stage resume_takeover(struct etcd_takeover *t)
{
	const struct conf *c = t->worker->conf;
	struct new_cluster note;
	struct raft_member own;
	const bool was_interrupted = new_cluster_read(&note, t->load.disk) == ERR_OK;
	const enum err e = identity_read(&t->plan.next, t->load.disk);
	const bool is_formed = t->plan.next.phase != IDENTITY_UNFORMED && !was_interrupted;

	new_cluster_free(&note);
	worker_must(e == ERR_NOT_FOUND ? ERR_OK : e, "read the identity in", c->node_data);
	if (is_elected_source(t, &own)) {
		plan_cluster_of_source(&t->plan, &own);
		return is_formed ? TAKEOVER_CLUSTER : TAKEOVER_IMPORT;
	}
	if (is_formed && !t->rule.own.locked)
		fatalx(EX_CONFIG,
		    "%s has data of both etcd and Holdfast. Remove %s to take etcd's over, or member/wal and "
		    "member/snap to keep Holdfast's",
		    t->path, c->node_data);
	if (was_interrupted || (is_formed && c->etcd_take_over_alone))
		fatalx(EX_CONFIG,
		    "this node has not finished an earlier takeover; to begin again with etcd's data, remove "
		    "%s",
		    c->node_data);
	if (t->guard.founders.size > 0 && !c->etcd_take_over_alone)
		fatalx(EX_CONFIG,
		    "%s was emptied during the takeover; docs/move/FROM-ETCD.md tells how to begin again",
		    c->node_data);
	return is_formed ? TAKEOVER_CLUSTER : TAKEOVER_ELECTION;
}

struct etcd_takeover *etcd_takeover_begin(
    struct worker *w, struct disk *disk, struct tables *tables, struct initial_cluster *initial)
{
	enum takeover_stage stage;
	struct etcd_takeover *t;
	enum err e;

	if (w->conf->etcd_take_over[0] == '\0')
		return NULL;
	if (!w->conf->etcd_process || w->conf->etcd_peer_urls[0] == '\0')
		fatalx(EX_CONFIG, "[etcd] take_over needs process and peer_urls");
	t = xmalloc(sizeof(*t));
	*t = (struct etcd_takeover){ .worker = w,
		.path = xstrdup(w->conf->etcd_take_over),
		.work = { .progress = on_etcd_progress, .arg = w },
		.load = { &t->directory.db, &t->directory, disk, .window_memory = w->conf->window_memory } };
	e = (t->disk = disk_posix_new(t->path)) != NULL ? etcd_guard_read(&t->guard, t->disk) : ERR_IO;
	worker_must(e == ERR_NOT_FOUND ? ERR_OK : e, "read " ETCD_GUARD_PATH " in", t->path);
	t->rule.own.locked = e == ERR_OK;
	*metric_board_taking_over(w->board) = !t->guard.done;
	if (t->guard.done || (stage = resume_takeover(t)) == TAKEOVER_CLUSTER)
		return t;
	etcd_directory_open(&t->directory, &t->work, t->path, w->conf->etcd_max_learners, NULL);
	require_etcd_files(t);
	if (stage == TAKEOVER_IMPORT)
		import_as_source(t, tables);
	else
		stand_for_election(t, initial);
	worker_progress_end(w);
	t->tell_at = instant_add(clock_now(), TELL_EVERY);
	return t;
}

const struct raft_config *etcd_takeover_members(const struct etcd_takeover *t)
{
	return t != NULL && t->members.count > 0 ? &t->members : NULL;
}

/* --- turns --- */

static void tell_takeover_wait(struct etcd_takeover *t, const struct replica *r)
{
	char *text = replica_describe_wait(r);

	t->tell_at = instant_add(loop_now(t->worker->loop), TELL_EVERY);
	if (t->told == NULL || strcmp(text, t->told) != 0) {
		log_info("%s", text);
		membership_report_send(
		    t->worker, t->rule.own.vote == 0 ? MEMBERSHIP_WAITS : MEMBERSHIP_PENDING, text);
	}
	free(t->told);
	t->told = text;
}

void etcd_takeover_turn(struct etcd_takeover *t, const struct replica *r)
{
	if (t == NULL || t->guard.done)
		return;
	if (replica_is_established(r)) {
		t->guard.done = true;
		save_guard(t);
		etcd_directory_close(&t->directory);
		*metric_board_taking_over(t->worker->board) = false;
		log_info("this node has taken over from etcd; in %s, member/snap and member/wal/0* are no "
			 "longer needed",
		    t->path);
	} else if (replica_view(r).cluster == 0 && instant_passed(t->tell_at, loop_now(t->worker->loop))) {
		tell_takeover_wait(t, r);
	}
}
