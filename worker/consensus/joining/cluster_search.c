#include <inttypes.h>

#include "common/report/log.h"
#include "common/random.h"
#include "worker/consensus/joining/cluster_search.h"
#include "worker/raft/raft.h"

static void stop_asking(struct cluster_search *s)
{
	join_end(s->join);
	s->join = NULL;
}

static void on_join_refused(void *arg, const struct replica_refusal *refusal)
{
	struct cluster_search *s = arg;

	replica_visit(s->replica, refusal, loop_now(s->worker->loop));
}

static void on_join_hindered(void *arg, const char *obstacle)
{
	struct cluster_search *s = arg;

	replica_set_join_obstacle(s->replica, obstacle);
}

static void on_join_alone(void *arg)
{
	struct cluster_search *s = arg;

	log_info("no address in [cluster] join belongs to a cluster: this node may found one, because "
		 "bootstrap is set");
	replica_may_found(s->replica, loop_now(s->worker->loop));
	stop_asking(s);
}

static void on_join_elsewhere(void *arg, const char *address, uint64_t cluster)
{
	struct cluster_search *s = arg;

	replica_warn_of_cluster(s->replica, address, cluster);
}

static void on_join_told(void *arg, const struct bytes *peers, size_t count)
{
	struct cluster_search *s = arg;

	replica_hint(s->replica, peers, count, loop_now(s->worker->loop));
}

static void ask_about_cluster(struct cluster_search *s, enum join_purpose purpose, const char *addresses)
{
	static const struct join_hooks hooks = { on_join_refused, on_join_hindered, on_join_alone,
		on_join_elsewhere, on_join_told };
	const struct replica_view v = replica_view(s->replica);

	s->purpose = purpose;
	s->join = join_start(s->worker, &(struct join_wish){ .purpose = purpose,
					    .addresses = addresses,
					    .incarnation = v.incarnation,
					    .cluster = v.cluster,
					    .seed = random_secret(),
					    .hooks = &hooks,
					    .arg = s });
}

/* The options about clusters are meant for a node's first start. At a later start, the node only checks that it
 * belongs to the cluster that they name. */
static void find_cluster(struct cluster_search *s, const char *repair_join)
{
	const struct conf *conf = s->worker->conf;
	const struct replica_view v = replica_view(s->replica);

	if (conf->cluster_bootstrap && v.cluster != 0)
		log_warnx("bootstrap is ignored: this node belongs to the cluster %016" PRIx64 " already",
		    v.cluster);
	if (repair_join != NULL && repair_join[0] != '\0' && v.cluster == 0) {
		ask_about_cluster(s, JOIN_ADD, repair_join);
		return;
	}
	if (conf->cluster_join[0] == '\0' || v.removed)
		return;
	if (v.cluster != 0)
		log_info("this node already belongs to the cluster %016" PRIx64
			 ", and only checks that the addresses in [cluster] join belong to it, too",
		    v.cluster);
	ask_about_cluster(s,
	    v.cluster != 0            ? JOIN_COMPARE
	    : conf->cluster_bootstrap ? JOIN_FOUND
				      : JOIN_ADD,
	    conf->cluster_join);
}

static void say_members(const struct cluster_search *s, uint64_t cluster)
{
	const struct raft_config *config = raft_config(replica_raft(s->replica));
	struct raft_member m;
	struct buf names = { 0 };

	for (size_t i = 0; i < config->count; i++)
		if (raft_config_find(config, config->members[i], &m))
			buf_printf(&names, "%s%.*s", names.size > 0 ? ", " : "", (int)m.id.size, m.id.data);
	log_info("belongs to the cluster %016" PRIx64 " of %s", cluster, buf_text(&names));
	buf_free(&names);
}

/* The last of the log lines in which a node introduces itself at its start. For a removed node, an earlier line says
 * that it was removed. */
static void say_cluster(const struct cluster_search *s, const struct replica_view *v)
{
	const struct conf *conf = s->worker->conf;

	if (v->removed)
		return;
	if (replica_raft(s->replica) != NULL)
		say_members(s, v->cluster);
	else if (conf->etcd_take_over[0] != '\0')
		log_info("belongs to no cluster yet, and takes over that of etcd");
	else if (conf->etcd_peer_urls[0] != '\0')
		log_info("belongs to no cluster yet; its initial cluster is %s", conf->etcd_initial_cluster);
	else if (conf->cluster_join[0] != '\0')
		log_info("belongs to no cluster yet, and joins the one at %s", conf->cluster_join);
	else if (conf->cluster_members[0] != '\0')
		log_info("belongs to no cluster yet, and forms one with all of %s", conf->cluster_members);
	else
		log_info("belongs to no cluster yet, and forms one alone at its first write");
}

void cluster_search_begin(
    struct cluster_search *s, struct worker *w, struct replica *r, const char *repair_join)
{
	const struct replica_view v = replica_view(r);

	s->worker = w;
	s->replica = r;
	if (repair_join == NULL || v.cluster != 0)
		say_cluster(s, &v);
	else
		log_info("belongs to no cluster yet, and joins its own again to repair itself");
	find_cluster(s, repair_join);
}

/* Once the node has a cluster, it asks the addresses again, to compare: another node may have founded a cluster at
 * the same time. */
void cluster_search_turn(struct cluster_search *s)
{
	const struct conf *conf = s->worker->conf;
	const struct replica_view v = replica_view(s->replica);

	if (s->join != NULL && s->purpose != JOIN_COMPARE && v.cluster != 0)
		stop_asking(s);
	if (s->join == NULL && v.cluster != 0 && !v.removed && !s->over && conf->cluster_join[0] != '\0')
		ask_about_cluster(s, JOIN_COMPARE, conf->cluster_join);
	if (s->join != NULL)
		join_set_leaderless(s->join, v.leaderless);
}

void cluster_search_end(struct cluster_search *s)
{
	s->over = true;
	stop_asking(s);
}
