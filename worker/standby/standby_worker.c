/* The standby worker. It has the place of the consensus worker while the node follows another cluster's target. */
#include <inttypes.h>
#include <sysexits.h>

#include "common/os/lane_thread.h"
#include "worker/offline/target_input.h"
#include "worker/standby/member_probe.h"
#include "worker/standby/promoter.h"
#include "worker/standby/refusals.h"
#include "worker/standby/standby_directory.h"

struct standby_worker {
	struct lane_maker lanes;
	struct worker *worker;
	struct conf *conf; /* a copy for the lane */
	struct target_input input;
	struct standby_directory directory;
	struct standby *standby; /* NULL: the directory has a cluster */
	struct loop_timer *tick;
	struct refusals refusals;
	struct promoter promoter;
};

/* From now on the HTTP workers keep their requests for the consensus worker. */
static void hand_over_to_consensus(struct standby_worker *s)
{
	refusals_listen(&s->refusals, s->worker, 0);
	ipc_send_membership(s->worker->supervisor, &(struct ipc_membership){ .state = MEMBERSHIP_PROMOTED });
}

/* --- what the standby is given --- */

static struct lane *make_standby_lane(
    struct lane_maker *maker, const char *name, struct lane_work work, struct span brief)
{
	struct lane *lane = lane_thread_new(((struct standby_worker *)maker)->worker->loop, name, work);

	(void)brief;
	lane_thread_waits_outside(lane);
	return lane;
}

static struct instant read_standby_clock(void *arg)
{
	(void)arg;
	return clock_now();
}

static uint64_t read_standby_wall_clock(void *arg)
{
	(void)arg;
	return clock_wall_ms();
}

static void must_keep_directory(void *arg, enum err e)
{
	standby_directory_must_keep(&((struct standby_worker *)arg)->directory, e);
}

static void must_own_directory(void *arg)
{
	standby_directory_must_own(&((struct standby_worker *)arg)->directory);
}

static uint64_t measure_standby_disk(void *arg)
{
	struct standby_worker *s = arg;
	uint64_t bytes;

	return disk_space(s->directory.offline.disk, &bytes) == ERR_OK ? bytes : UINT64_MAX;
}

static void note_directory_history(void *arg, struct backup_history h)
{
	standby_directory_note_history(&((struct standby_worker *)arg)->directory, h);
}

static void note_directory_sightings(void *arg, struct bytes sightings)
{
	standby_directory_note_sightings(&((struct standby_worker *)arg)->directory, sightings);
}

static enum standby_finding probe_primary(void *arg, uint64_t cluster, struct bytes members, struct buf *who)
{
	(void)arg;
	return member_probe_run(cluster, members, who);
}

static bool convert_standby_state(void *arg, struct standby_state *state, struct buf *description)
{
	struct standby_worker *s = arg;
	const struct new_cluster *plan = &s->directory.plan;
	struct buf news = { 0 };

	if (!standby_directory_promote(&s->directory, state, &news))
		return false;
	for (struct reader r = reader_of(buf_bytes(&news)); r.left > 0;) {
		char *sentence = bytes_dup_text(wire_get_bytes(&r));

		promoter_tell(&s->promoter, sentence);
		free(sentence);
	}
	buf_free(&news);
	buf_printf(description,
	    "node %s is the new cluster %016" PRIx64 ", which goes on after revision=%" PRIu64,
	    s->conf->node_id, plan->next.cluster, plan->base.index);
	return true;
}

static void set_standby_timer(void *arg, struct instant at)
{
	loop_timer_set(((struct standby_worker *)arg)->tick, at);
}

static void publish_standby_text(void *arg, const char *text)
{
	struct standby_worker *s = arg;

	buf_clear(&s->refusals.text);
	buf_append_text(&s->refusals.text, text);
	ipc_send_membership(
	    s->worker->supervisor, &(struct ipc_membership){ MEMBERSHIP_FOLLOWS, bytes_text(text) });
}

static void tell_promoter(void *arg, const char *text)
{
	promoter_tell(&((struct standby_worker *)arg)->promoter, text);
}

static void reply_to_promoter(void *arg, int status, const char *text)
{
	struct standby_worker *s = arg;

	if (status == EX_OK)
		hand_over_to_consensus(s);
	promoter_reply(&s->promoter, status, text);
}

/* --- the role --- */

static void on_standby_timer(void *arg)
{
	standby_tick(((struct standby_worker *)arg)->standby);
}

static void follow_target(struct standby_worker *s)
{
	struct buf sightings = { 0 };
	struct standby_options options = { .interval = s->conf->backup_interval,
		.scrub = s->conf->state_scrub,
		.identities = s->input.playback.identities,
		.history = standby_directory_history(&s->directory) };
	const struct standby_env env = { .inventory = s->input.playback.inventory,
		.tables = s->directory.offline.tables,
		.lanes = &s->lanes,
		.metrics = s->worker->metrics,
		.clock = read_standby_clock,
		.wall_clock = read_standby_wall_clock,
		.must_keep = must_keep_directory,
		.note_history = note_directory_history,
		.note_sightings = note_directory_sightings,
		.probe = probe_primary,
		.convert = convert_standby_state,
		.must_own_files = must_own_directory,
		.free_bytes = measure_standby_disk,
		.wake = set_standby_timer,
		.show = publish_standby_text,
		.tell = tell_promoter,
		.reply = reply_to_promoter,
		.arg = s };

	s->tick = loop_timer_new(s->worker->loop, on_standby_timer, s);
	standby_directory_sightings(&s->directory, &sightings);
	options.sightings = buf_bytes(&sightings);
	s->standby = standby_new(&options, &env);
	buf_free(&sightings);
	log_info("this node is a standby of %s", s->conf->backup_follow);
	promoter_listen(&s->promoter, s->worker->loop, s->conf->node_data, s->standby);
	standby_tick(s->standby);
}

static void start_standby(struct worker *w)
{
	struct standby_worker *s = xcalloc(1, sizeof(*s));

	w->role_state = s;
	s->lanes.make = make_standby_lane;
	s->worker = w;
	s->conf = conf_copy(w->conf);
	target_input_open(&s->input, s->conf, s->conf->backup_follow);
	if (!standby_directory_open(&s->directory, s->conf)) {
		log_warnx("this node already belongs to a cluster, so it is not a standby: remove [backup] "
			  "follow, or empty %s",
		    s->conf->node_data);
		hand_over_to_consensus(s);
		return;
	}
	credential_source_report(s->input.credentials, w->metrics);
	follow_target(s);
	worker_ready(w);
}

static void listen_as_standby(struct worker *w, uint64_t numbers)
{
	struct standby_worker *s = w->role_state;
	const bool is_over = s->standby == NULL || standby_status(s->standby).stage == STANDBY_PROMOTED;

	refusals_listen(&s->refusals, w, is_over ? 0 : numbers);
}

static void reload_standby(struct worker *w, const struct conf *before)
{
	struct standby_worker *s = w->role_state;
	struct age_keys identities = { 0 };
	struct buf why = { 0 };

	(void)before;
	credential_source_load(s->input.credentials, &w->conf->backup_credentials_file);
	/* The supervisor has checked the file. Without one there are no identities. */
	age_parse_identities(buf_bytes(&w->conf->backup_identity_file.content), &identities, &why);
	buf_free(&why);
	if (s->standby != NULL)
		standby_refresh(s->standby, &identities);
}

/* The state bears a crash, and the lane may hang on the target. */
static void stop_standby(struct worker *w, struct span idle)
{
	(void)idle;
	worker_exit(w, EX_OK);
}

const struct worker_role standby_role = {
	.name = "standby",
	.number = IPC_STANDBY,
	.start = start_standby,
	.http_workers = listen_as_standby,
	.reload = reload_standby,
	.stop = stop_standby,
};
