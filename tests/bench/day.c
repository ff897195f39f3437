/*
 * What a day of past revisions costs. One replica with the default options runs on real files, by a simulated clock, and takes 100
 * puts a second. Then it is restarted, and its oldest revision is read back and compared. Last, all keys are deleted at
 * once, and the revision before that is read back.
 *
 *	build/tests/bench/day [HOURS (24) [KEYS (10000) [VALUE_BYTES (256)]]]
 *
 * The files lie in TMPDIR. Lanes are not threads here, so the times of reads are those for which writes would wait.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sysexits.h>

#include "common/report/log.h"
#include "tests/common/folder.h"
#include "worker/kv/history/window.h"
#include "worker/replica/base/context.h"
#include "worker/replica/replica.h"
#include "worker/store/store.h"

#define PUTS_A_SECOND 100
#define MIB ((uint64_t)1024 * 1024)
#define SEGMENT_BYTES (64 * MIB)
#define LANES_MAX 8
#define EPOCH_MS UINT64_C(1800000000000)
#define PREFIX "service/settings/"

struct inline_lane {
	struct lane lane;
	struct lane_work work;
	struct jobs queued;
};

static struct inline_lane lanes[LANES_MAX];
static size_t lane_count;
static struct replica_env env;
static struct replica *replica;
static struct instant now;
static uint64_t key_count, value_bytes, answers;
static struct buf last_result;

/* --- the world around the replica --- */

static void queue_job(struct lane *lane, struct job *job)
{
	STAILQ_INSERT_TAIL(&((struct inline_lane *)lane)->queued, job, link);
}

static void end_lane(struct lane *lane)
{
	(void)lane;
}

static struct lane *make_lane(
    struct lane_maker *m, const char *name, struct lane_work work, struct span brief)
{
	static const struct lane_ops ops = { queue_job, end_lane };
	struct inline_lane *l = &lanes[lane_count++];

	(void)m, (void)name, (void)brief;
	*l = (struct inline_lane){ .lane = { &ops }, .work = work };
	STAILQ_INIT(&l->queued);
	return &l->lane;
}

static bool run_lane(struct inline_lane *l)
{
	struct jobs jobs = STAILQ_HEAD_INITIALIZER(jobs);
	struct job *job;

	if (STAILQ_EMPTY(&l->queued))
		return false;
	STAILQ_CONCAT(&jobs, &l->queued);
	l->work.turn(l->work.arg, &jobs);
	while ((job = STAILQ_FIRST(&jobs)) != NULL) {
		STAILQ_REMOVE_HEAD(&jobs, link);
		l->work.done(l->work.arg, job);
	}
	return true;
}

static void pass_ms(int64_t ms)
{
	now = instant_add(now, span_ms(ms));
	if (instant_passed(replica_deadline(replica), now))
		replica_tick(replica, now);
	for (bool moved = true; moved;) {
		moved = false;
		replica_flush(replica, now);
		for (size_t i = 0; i < lane_count; i++)
			moved |= run_lane(&lanes[i]);
	}
}

static void ignore_hello(struct transport *t, const struct peer_hello *hello)
{
	(void)t, (void)hello;
}

static void ignore_peers(struct transport *t, const struct bytes *addresses, size_t count)
{
	(void)t, (void)addresses, (void)count;
}

static void take_answer(void *arg, uint32_t client, const struct ipc_answer *answer)
{
	(void)arg, (void)client;
	if (answer->error != ERR_OK)
		fatalx(EX_SOFTWARE, "a request has failed: %s", err_text((enum err)answer->error));
	answers++;
	buf_clear(&last_result);
	buf_append(&last_result, answer->result);
}

static void end_by_failure(void *arg, int status, const char *why)
{
	(void)arg;
	fatalx(status, "%s", why);
}

static uint64_t simulated_wall_ms(void *arg)
{
	(void)arg;
	return EPOCH_MS + (uint64_t)span_to_ms((struct span){ now.ns });
}

static void open_replica(void)
{
	const struct replica_options o = { .id = "n1",
		.peer = "n1:1",
		.http = "http://n1:2",
		.build = "bench",
		.members = "n1=n1:1",
		.election = span_ms(500),
		.heartbeat = span_ms(100),
		.request = span_ms(5000),
		.write_behind = span_ms(5000),
		.segment_bytes = SEGMENT_BYTES,
		.requests_max = 1000,
		.request_bytes_max = 256 * MIB,
		.cache_bytes = 16 * MIB,
		.level_most = FEATURE_LEVEL_MOST };

	lane_count = 0;
	if (replica_open(&replica, &o, &env, now) != ERR_OK)
		fatalx(EX_SOFTWARE, "the replica does not open");
	for (int i = 0; i < 20; i++)
		pass_ms(100);
}

static void send_step(enum request_kind kind, const struct kv_step *step)
{
	static struct buf steps, txn;
	static uint64_t id;

	buf_clear(&steps);
	buf_clear(&txn);
	kv_step_put(&steps, step);
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	replica_request(replica, 1,
	    &(struct ipc_request){
		.id = ++id, .kind = (uint8_t)kind, .time_ms = 5000, .operation = buf_bytes(&txn) },
	    now);
}

/* --- the load --- */

/* Put number n makes revision n + 2. The first ones create the keys, the others overwrite random ones. */
static uint64_t key_of_put(uint64_t n)
{
	assert(key_count > 0);
	return n < key_count ? n : (n * UINT64_C(0x9e3779b97f4a7c15) >> 20 ^ n * n >> 7) % key_count;
}

/* These two are valid until their next call. */
static struct bytes name_of_key(uint64_t key)
{
	static char name[64];

	snprintf(name, sizeof(name), PREFIX "%08" PRIu64, key);
	return bytes_text(name);
}

static struct bytes value_of_put(uint64_t n)
{
	static struct buf value;

	buf_clear(&value);
	memset(buf_extend(&value, value_bytes), (int)(n % 251), value_bytes);
	wire_store_u64(value.data, n);
	return buf_bytes(&value);
}

static void write_seconds(uint64_t seconds)
{
	for (uint64_t n = 0; n < seconds * PUTS_A_SECOND;) {
		for (int i = 0; i < PUTS_A_SECOND; i++, n++)
			send_step(REQUEST_WRITE, &(struct kv_step){ .kind = STEP_PUT,
						     .key = name_of_key(key_of_put(n)),
						     .value = value_of_put(n) });
		pass_ms(0);
		/* The collector takes one small step in each turn. */
		for (int i = 0; i < 4; i++)
			pass_ms(250);
	}
}

/* --- the results --- */

static double ms_since(struct instant began)
{
	return (double)instant_between(began, clock_now()).ns / 1e6;
}

static struct kv_step_result read_step(const struct kv_step *step, double *slowest_ms)
{
	struct instant began = clock_now();
	uint64_t before = answers;
	struct kv_step_result said;
	struct kv_result result;
	struct reader r;

	send_step(REQUEST_READ, step);
	while (answers == before)
		pass_ms(0);
	if (ms_since(began) > *slowest_ms)
		*slowest_ms = ms_since(began);
	r = reader_of(buf_bytes(&last_result));
	if (!kv_result_get(&r, &result) || result.error != ERR_OK)
		fatalx(EX_SOFTWARE, "revision %" PRIu64 " cannot be read: %s", step->revision,
		    err_text((enum err)result.error));
	r = reader_of(result.steps);
	kv_step_result_get(&r, &said);
	return said;
}

/* Lists all keys as of a revision, and compares them with the puts that had been made then. */
static void read_back(uint64_t revision)
{
	struct kv_step step = {
		.kind = STEP_RANGE, .key = bytes_text(PREFIX), .flags = KV_REVISION, .revision = revision
	};
	uint64_t *puts = xcalloc(key_count, sizeof(*puts)), key = 0;
	uint64_t wanted = revision - 1 < key_count ? revision - 1 : key_count;
	struct kv_step_result page = { .more = 1 };
	struct buf after = { 0 };
	struct kv_record record;
	double page_ms = 0, count_ms = 0;

	for (uint64_t n = 0; n + 2 <= revision; n++)
		puts[key_of_put(n)] = n;
	for (; page.more; step.after = buf_bytes(&after)) {
		page = read_step(&step, &page_ms);
		for (struct reader r = reader_of(page.records); r.left > 0 && kv_record_get(&r, &record);) {
			buf_clear(&after);
			buf_append(&after, record.key);
			if (record.version > 0 &&
			    (key == wanted || !bytes_equal(record.key, name_of_key(key)) ||
				!bytes_equal(record.value, value_of_put(puts[key++]))))
				fatalx(EX_SOFTWARE, "revision %" PRIu64 " has a wrong record", revision);
		}
	}
	step = (struct kv_step){
		.kind = STEP_COUNT, .key = step.key, .flags = KV_REVISION, .revision = revision
	};
	if (key != wanted || read_step(&step, &count_ms).count != wanted)
		fatalx(EX_SOFTWARE, "revision %" PRIu64 " has a wrong number of keys", revision);
	printf("revision %" PRIu64 ": %" PRIu64
	       " keys, all as written; slowest page %.1f ms, count %.1f ms\n",
	    revision, key, page_ms, count_ms);
	buf_free(&after);
	free(puts);
}

static void print_window(void)
{
	struct window_extent extent = window_extent(kv_window(replica->kv));
	struct rusage usage;

	getrusage(RUSAGE_SELF, &usage);
	printf("window: %" PRIu64 " revisions, %.2f hours\n", extent.newest - extent.base,
	    (double)replica->metrics->window_floor_age_seconds->value / 3.6e12);
	printf("memory: %" PRIu64 " MiB in the window; the process has had %ld MiB at most\n",
	    extent.bytes / MIB, usage.ru_maxrss / 1024);
	printf("disk: %" PRIu64 " MiB for the past, of which the archive has %" PRIu64 " MiB\n",
	    replica->metrics->window_disk_bytes->value / MIB, extent.archive_bytes / MIB);
}

int main(int argc, char **argv)
{
	static const struct transport_ops transport_ops = { .set_hello = ignore_hello,
		.set_peers = ignore_peers };
	static struct transport transport = { .ops = &transport_ops };
	static struct lane_maker maker = { .make = make_lane };
	double hours = argc > 1 ? strtod(argv[1], NULL) : 24;
	uint64_t floor, newest;
	struct instant began;
	char *data;

	key_count = argc > 2 ? strtoull(argv[2], NULL, 10) : 10000;
	value_bytes = argc > 3 ? strtoull(argv[3], NULL, 10) : 256;
	if (argc > 4 || hours < 0.01 || key_count == 0 || value_bytes < sizeof(uint64_t))
		fatalx(EX_USAGE,
		    "usage: day [HOURS [KEYS [VALUE_BYTES]]], with at least 0.01 hours and 8 bytes");
	data = folder_new("day");
	env = (struct replica_env){ .disk = disk_posix_new(data),
		.transport = &transport,
		.lanes = &maker,
		.answer = take_answer,
		.fatal = end_by_failure,
		.wall_clock = simulated_wall_ms };
	env.tables = store_new(&(struct store_options){ .data_dir = data,
	    .cache_bytes = 64 * MIB,
	    .log_file_bytes = (uint32_t)replica_state_log_bytes(SEGMENT_BYTES),
	    .value_file_bytes = replica_value_file_bytes(SEGMENT_BYTES),
	    .disk = env.disk });
	if (ballast_open(&env.ballast, env.disk, replica_ballast_bytes(SEGMENT_BYTES)) != ERR_OK)
		return EX_IOERR;
	store_hurry();
	open_replica();
	write_seconds((uint64_t)(hours * 3600));
	print_window();
	replica_close(replica);
	began = clock_now();
	open_replica();
	printf("restart: %.0f ms\n", ms_since(began));
	floor = kv_floor(replica->kv);
	newest = kv_meta(replica->kv)->revision;
	read_back(floor);
	/* A new store was still empty at its floor. */
	if (floor <= key_count && key_count < newest)
		read_back(key_count + 1);
	read_back(floor + (newest - floor) / 2);
	send_step(REQUEST_WRITE, &(struct kv_step){ .kind = STEP_DELETE_RANGE, .key = bytes_text(PREFIX) });
	for (int i = 0; i < 20; i++)
		pass_ms(250);
	printf("after the deletion of all keys:\n");
	print_window();
	read_back(newest);
	replica_close(replica);
	store_free(env.tables);
	ballast_close(env.ballast);
	disk_posix_free(env.disk);
	folder_remove(data);
	return 0;
}
