#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sysexits.h>

#include "common/conf/etcd_mode.h"
#include "config.h"
#include "common/net/addr.h"
#include "common/net/binding.h"
#include "common/os/lane_thread.h"
#include "common/os/emptied.h"
#include "common/os/owner.h"
#include "common/os/processors.h"
#include "common/report/log.h"
#include "common/random.h"
#include "worker/consensus/admin_reset.h"
#include "worker/consensus/backup_link.h"
#include "worker/consensus/checkup/checkup.h"
#include "worker/consensus/joining/etcd_leftover.h"
#include "worker/consensus/joining/etcd_takeover.h"
#include "worker/consensus/clients/http_workers.h"
#include "worker/consensus/joining/initial_cluster.h"
#include "worker/consensus/joining/join_lane.h"
#include "worker/consensus/joining/membership_report.h"
#include "worker/consensus/peers/listed_nodes.h"
#include "worker/consensus/peers/network.h"
#include "worker/consensus/repair/repair.h"
#include "worker/kv/format/feature.h"
#include "worker/peer/peer.h"
#include "worker/replica/replica.h"
#include "worker/signon/keyring.h"
#include "worker/store/store.h"
#include "worker/tls/digest.h"
#include "worker/worker.h"

/*
 * The consensus worker: one replica with a real disk, a real network, a loop and lanes, and a socket for each HTTP
 * worker. After the start, lanes wait for the disk and the name server. A brief turn of a lane may borrow the loop's
 * thread (common/os/deputy.h).
 */

#define RECORDS_A_REPORT 64

struct consensus {
	struct worker *worker;
	struct lane_threads lanes;
	struct disk *disk;
	struct ballast *ballast;
	struct tables *tables;
	struct binding *binding; /* NULL once this process listens for other nodes */
	int listener;
	struct network network;
	struct replica *replica;
	struct repair repair;
	struct join_lane *join; /* or NULL */
	struct membership_report membership;
	struct etcd_takeover *takeover; /* or NULL */
	struct admin_reset *admin_reset; /* NULL: none was asked for */
	struct backup_link *shipper; /* NULL until the node serves */
	struct checkup *checkup; /* likewise */
	struct listed_nodes *listed_nodes; /* likewise */
	struct loop_timer *begin, *deadline, *stop_limit;
	struct instant armed; /* the time that `deadline` is set to */
	struct http_workers *http_workers; /* NULL until the replica is open */
	uint64_t http_worker_numbers; /* as last received from the supervisor */
	uint64_t replay_from, replay_to; /* the entries to replay after the start; equal: none */
	unsigned recovered_records;
	bool stopping;
	struct instant transfer_until; /* during a stop, wait at most until then for another leader */
};

static struct instant consensus_now(const struct consensus *c)
{
	return loop_now(c->worker->loop);
}

/* --- the end --- */

static void end_consensus(struct consensus *c)
{
	/* replica_close() waits for the lanes, so their threads must not wait for disk space or pause any more. */
	ballast_set_patient(c->ballast, false);
	store_hurry();
	replica_close(c->replica);
	store_free(c->tables);
	worker_exit(c->worker, EX_OK);
}

/* When this node knows another leader, its vote for that one has already been sent, so the process may exit. */
static bool has_transferred(const struct consensus *c, const struct replica_view *v)
{
	return instant_passed(c->transfer_until, consensus_now(c)) || (v->leader != 0 && !v->leads);
}

static void end_if_done(void *arg)
{
	struct consensus *c = arg;
	struct replica_view v;

	if (!c->stopping)
		return;
	v = replica_view(c->replica);
	if (has_transferred(c, &v) && v.requests == 0 && !http_workers_busy(c->http_workers))
		end_consensus(c);
}

static void on_stop_limit(void *arg)
{
	end_consensus(arg);
}

static void stop_consensus(struct worker *w, struct span idle)
{
	struct consensus *c = w->role_state;

	(void)idle;
	/* Nothing is in progress before the replica is open. */
	if (c == NULL || c->replica == NULL)
		worker_exit(w, EX_OK);
	c->stopping = true;
	join_lane_stop(c->join);
	admin_reset_stop(c->admin_reset);
	backup_link_stop(c->shipper);
	replica_suspend_watches(c->replica);
	http_workers_pause(c->http_workers);
	replica_renounce(c->replica);
	if (replica_transfer(c->replica, consensus_now(c)) == ERR_OK)
		c->transfer_until = instant_add(consensus_now(c), w->conf->raft_election);
	c->stop_limit = loop_timer_new(w->loop, on_stop_limit, c);
	loop_timer_set(c->stop_limit, instant_add(consensus_now(c), w->conf->limits_request));
}

static void on_fatal(void *arg, int status, const char *why)
{
	struct consensus *c = arg;

	log_end(status, "cannot continue: %s", why);
	worker_exit(c->worker, status);
}

static void on_replica_answer(void *arg, uint32_t client, const struct ipc_answer *answer)
{
	const struct consensus *c = arg;

	if (client == ADMIN_RESET_CLIENT)
		admin_reset_answer(c->admin_reset, answer);
	else if (client == BACKUP_LINK_CLIENT)
		backup_link_answer(c->shipper, answer);
	else
		http_workers_answer(c->http_workers, client, answer);
}

static void on_unsent(void *arg, uint32_t client, struct unsent *out)
{
	const struct consensus *c = arg;

	http_workers_unsent(c->http_workers, client, out);
}

static struct ipc_loan *on_loan_needed(void *arg, uint32_t client, size_t size)
{
	const struct consensus *c = arg;

	return http_workers_lend(c->http_workers, client, size);
}

static void on_member_vitals(void *arg, uint64_t incarnation, struct bytes json)
{
	const struct consensus *c = arg;

	if (c->checkup != NULL)
		checkup_hear(c->checkup, incarnation, json);
}

static const char *on_findings_needed(void *arg, bool for_admin)
{
	const struct consensus *c = arg;

	return c->checkup != NULL ? checkup_findings(c->checkup, for_admin) : "";
}

/* --- time --- */

static void on_deadline(void *arg)
{
	struct consensus *c = arg;

	c->armed = INSTANT_NEVER;
	replica_tick(c->replica, consensus_now(c));
}

/* Reports how much of the log has been applied since the start. The last entries may turn out not to be committed and
 * be truncated, so the total can shrink. */
static void tell_replay(struct consensus *c)
{
	const struct replica_view v = replica_view(c->replica);
	uint64_t to = v.last < c->replay_to ? v.last : c->replay_to;

	if (v.applied >= to) {
		c->replay_to = c->replay_from;
		worker_progress_end(c->worker);
	} else if (v.applied > c->replay_from) {
		worker_progress(
		    c->worker, "replaying the log", v.applied - c->replay_from, to - c->replay_from);
	}
}

/* The replica turns everything that it received during a turn into one batch each for the log, the state, the peers
 * and the HTTP workers. Frames that it sends here still leave in this turn. */
static void on_turn_end(void *arg)
{
	struct consensus *c = arg;
	struct instant next;

	replica_flush(c->replica, consensus_now(c));
	http_workers_tell_cluster(c->http_workers);
	network_count_traffic(&c->network);
	if (c->replay_to > c->replay_from)
		tell_replay(c);
	etcd_takeover_turn(c->takeover, c->replica);
	membership_report_turn(&c->membership, c->worker, c->replica);
	next = replica_deadline(c->replica);
	if (next.ns != c->armed.ns) {
		c->armed = next;
		loop_timer_set(c->deadline, next);
	}
	end_if_done(c);
}

/* --- the start --- */

static int try_listen(void *arg, const struct address *a)
{
	struct consensus *c = arg;

	return peer_listen(a, &c->listener);
}

static void on_wait(void *arg, const char *what)
{
	const struct consensus *c = arg;

	worker_waits(c->worker, what);
}

/* Berkeley DB reports each record of its log, and reading the clock for each would take a tenth of the recovery. */
static void on_recovery(void *arg, uint64_t done, uint64_t total)
{
	struct consensus *c = arg;

	if (c->recovered_records++ % RECORDS_A_REPORT == 0)
		worker_progress(c->worker, "recovering the state", done, total);
}

static struct tables *make_store(struct consensus *c)
{
	const struct conf *conf = c->worker->conf;

	return store_new(&(struct store_options){
	    .data_dir = conf->node_data,
	    .cache_bytes = conf->state_cache,
	    .log_file_bytes = (uint32_t)replica_state_log_bytes(conf->log_segment),
	    .value_file_bytes = replica_value_file_bytes(conf->log_segment),
	    .has_atomic_pages = !conf->state_doublewrite,
	    .disk = c->disk,
	    .progress = on_recovery,
	    .progress_arg = c,
	});
}

static void on_recovery_progress(void *arg, const char *doing, uint64_t done, uint64_t total)
{
	const struct consensus *c = arg;

	worker_progress(c->worker, doing, done, total);
}

static void on_secret_needed(void *arg, uint8_t *out, size_t size)
{
	(void)arg;
	random_secret_bytes(out, size);
}

static struct instant read_replica_clock(void *arg)
{
	(void)arg;
	return clock_now();
}

static uint64_t read_replica_wall_clock(void *arg)
{
	(void)arg;
	return clock_wall_ms();
}

static uint64_t login_source_of(const struct conf *conf)
{
	const struct bytes key = buf_bytes(&conf->access_login_key_file.content);
	uint8_t digest[DIGEST_BYTES];

	digest_compute(key, digest);
	return key.size > 0 ? wire_load_u64(digest) : 0;
}

/* A watcher that resumes at the floor must find it still there, or it would read all its keys again at each attempt. */
static struct span step_of_aging(const struct conf *conf)
{
	const int64_t parts = etcd_mode_has(conf, ETCD_MODE_LONG_EXPIRY_STEPS) ? 1 : 24;

	return span_ms(MIN(span_to_ms(conf->window_age) / parts, (int64_t)60 * 60 * 1000));
}

static enum err try_replica(
    struct consensus *c, const struct initial_cluster *initial, enum replica_part *damaged)
{
	const struct conf *conf = c->worker->conf;
	char *http = endpoint_url(conf->http_advertise);
	enum err e;
	const struct replica_options o = {
		.id = conf->node_id,
		.peer = conf->peer_advertise,
		.http = http,
		.build = PACKAGE_VERSION,
		.members = conf->cluster_members,
		.first_admins = conf->access_first_admin,
		.etcd_settings = keyring_etcd_settings(conf) & CLUSTER_ETCD_JWTS,
		.new_cluster = conf->cluster_new_cluster,
		.listen_first = conf->cluster_listen_first,
		.replace_after = conf->cluster_replace_after,
		.joins = conf->cluster_join[0] != '\0' || c->repair.join != NULL,
		.peer_urls = conf->etcd_peer_urls,
		.client_urls = conf->etcd_client_urls,
		/* A node under repair knows the members better: its list may have shrunk to itself. */
		.initial = c->repair.join == NULL
			       ? *initial
			       : (struct initial_cluster){ c->repair.peers.data, .exists = true },
		.learners_max = (unsigned)conf->etcd_max_learners,
		.awaits_past = etcd_mode_has(conf, ETCD_MODE_AWAITED_HISTORY),
		.repairs = conf->node_repair != REPAIR_NO,
		.state_lost = c->repair.lost,
		.election = conf->raft_election,
		.heartbeat = conf->raft_heartbeat,
		.prompt = conf->raft_prompt,
		.zone = conf->node_zone,
		.priority = (unsigned)conf->raft_priority,
		.priority_delay = conf->raft_priority_delay,
		.request = conf->limits_request,
		.segment_bytes = conf->log_segment,
		.log_budget = conf->log_budget,
		.image_budget = conf->log_image_budget,
		.requests_max = (uint32_t)conf->limits_requests,
		.request_bytes_max = conf->limits_request_bytes,
		.result_bytes = conf->limits_result_bytes,
		.load_lanes = processors_count() / 2,
		.cache_bytes = conf->raft_cache,
		.write_behind = conf->state_write_behind,
		.scrub = conf->state_scrub,
		.state_quota = conf->state_quota,
		.window_age = conf->window_age,
		.window_step = step_of_aging(conf),
		.window_memory = conf->window_memory,
		.window_disk = conf->window_disk,
		.window_disk_least = volume_defaults(conf->volume).window_disk_least,
		.login_source = login_source_of(conf),
		.access_grace = conf->access_grace,
		.image_rate = conf->raft_image_rate,
		.level_most = FEATURE_LEVEL_MOST,
	};
	const struct replica_env env = {
		.disk = c->disk,
		.ballast = c->ballast,
		.tables = c->tables,
		.transport = c->network.transport,
		.lanes = &c->lanes.maker,
		.answer = on_replica_answer,
		.unsent = on_unsent,
		.lend = on_loan_needed,
		.fatal = on_fatal,
		.progress = on_recovery_progress,
		.vitals = on_member_vitals,
		.findings = on_findings_needed,
		.make_secret = on_secret_needed,
		.arg = c,
		.damaged = damaged,
		.seed = random_secret(),
		.metrics = c->worker->metrics,
		.clock = read_replica_clock,
		.wall_clock = read_replica_wall_clock,
	};

	e = replica_open(&c->replica, &o, &env, clock_now());
	c->network.replica = c->replica;
	free(http);
	return e;
}

static void open_replica(struct consensus *c)
{
	const struct conf *conf = c->worker->conf;
	struct initial_cluster initial = { 0 };
	struct buf why = { 0 };
	bool valid = conf->etcd_peer_urls[0] == '\0' || initial_cluster_parse(conf, &initial, &why);
	enum replica_part damaged;
	enum err e;

	c->takeover = etcd_takeover_begin(c->worker, c->disk, c->tables, &initial);
	c->network.initial = etcd_takeover_members(c->takeover);
	repair_begin(&c->repair, conf, c->disk, c->tables, c->listener);
	/* This ends, because repair_damage() ends the process if the same part is damaged again. */
	while ((e = try_replica(c, &initial, &damaged)) == ERR_DAMAGED && damaged != PART_NONE)
		repair_damage(&c->repair, damaged);
	if (e == ERR_CONFLICT)
		fatalx(worker_status(e), "cannot start from %s, which belongs to another node",
		    c->worker->conf->node_data);
	worker_must(e, "start from", c->worker->conf->node_data);
	/* The initial cluster of a node that has a cluster may say anything. */
	if (!valid && initial.takeover == NULL && replica_view(c->replica).cluster == 0 &&
	    c->repair.join == NULL)
		fatalx(EX_CONFIG, "%s", buf_text(&why));
	if (c->repair.peers.count > 0)
		c->network.initial = &c->repair.peers;
	repair_done(&c->repair);
	blob_unref(initial.members);
	buf_free(&why);
}

static void on_http_worker_numbers(struct worker *w, uint64_t numbers)
{
	struct consensus *c = w->role_state;

	c->http_worker_numbers = numbers;
	if (c->http_workers != NULL)
		http_workers_set(c->http_workers, numbers);
}

/* Runs in the turn after the replica was opened. Opening may take seconds, and loop_now() does not change during a
 * turn. In the same turn, the replica would see the time run backwards. */
static void begin_serving(void *arg)
{
	struct consensus *c = arg;
	const struct replica_view v = replica_view(c->replica);

	c->replay_from = v.applied;
	c->replay_to = v.last;
	loop_timer_free(c->begin);
	loop_at_turn_end(c->worker->loop, on_turn_end, c);
	c->join = join_lane_start(c->worker, c->replica, c->repair.join);
	c->shipper = backup_link_start(c->worker, c->replica);
	etcd_leftover_watch(c->worker, c->replica);
	c->checkup = checkup_start(c->worker, c->replica);
	c->listed_nodes = listed_nodes_watch(c->worker, c->replica, &c->network.listed);
	worker_ready(c->worker);
}

static void on_peer_bound(void *arg)
{
	struct consensus *c = arg;
	struct worker *w = c->worker;

	binding_free(c->binding);
	c->binding = NULL;
	worker_progress_end(w);
	if (etcd_mode_has(w->conf, ETCD_MODE_FILES_FOR_OWNER))
		owner_create_for(w->conf->node_data);
	network_open(&c->network, w, c->listener);
	c->disk = disk_posix_new(w->conf->node_data);
	if (c->disk == NULL)
		fatalx(EX_CONFIG, "there is no data directory %s", w->conf->node_data);
	/* A restarted worker would found an empty cluster there. */
	if (emptied_notice(AT_FDCWD, w->conf->node_data, w->conf->node_data))
		fatalx(EX_CANTCREAT, "there is no data to open");
	worker_must(ballast_open(&c->ballast, c->disk, replica_ballast_bytes(w->conf->log_segment)),
	    "look for the ballast file in", w->conf->node_data);
	c->tables = make_store(c);
	open_replica(c);
	c->http_workers = http_workers_new(w, c->replica, end_if_done, c);
	http_workers_set(c->http_workers, c->http_worker_numbers);
	/* From now on, a write waits while the disk is full. During the start it fails instead, so that the operator
	 * learns of it. */
	ballast_set_patient(c->ballast, true);
	c->begin = loop_timer_new(w->loop, begin_serving, c);
	loop_timer_set(c->begin, loop_now(w->loop));
	c->admin_reset = admin_reset_start(w->loop, c->disk, c->replica);
}

static const struct binding_events binding_events = {
	.attempt = try_listen,
	.waits = on_wait,
	.over = on_peer_bound,
};

static void start_consensus(struct worker *w)
{
	struct consensus *c = xcalloc(1, sizeof(*c));

	w->role_state = c;
	c->worker = w;
	lane_threads_init(&c->lanes, w->loop);
	c->armed = INSTANT_NEVER;
	c->deadline = loop_timer_new(w->loop, on_deadline, c);
	c->binding = binding_new(w->loop, w->conf->peer_listen, "[peer] listen", &binding_events, c);
}

static void reload_consensus(struct worker *w, const struct conf *before)
{
	struct consensus *c = w->role_state;

	/* Otherwise the network is opened later, with the new configuration. */
	if (c->binding == NULL)
		network_reload(&c->network, before);
	if (!c->stopping)
		backup_link_reload(c->shipper);
	if (c->replica != NULL)
		replica_set_state_quota(c->replica, w->conf->state_quota);
}

const struct worker_role consensus_role = {
	.name = "consensus",
	.number = IPC_CONSENSUS,
	.start = start_consensus,
	.http_workers = on_http_worker_numbers,
	.reload = reload_consensus,
	.stop = stop_consensus,
};
