#include "worker/consensus/admin_reset.h"

#include "common/os/lane_thread.h"
#include "common/report/log.h"
#include "worker/replica/datadir/admin_note.h"

#define PAUSE_MS 200
#define ATTEMPT_MS 2000
/* The write must not be repeated after the cluster has forgotten its Idempotency-Key. */
#define WRITING_MS (KV_TOKEN_LIFE_MS / 2)

struct admin_reset {
	struct job job;
	struct lane *lane;
	struct loop *loop;
	struct loop_timer *timer;
	struct disk *disk;
	struct replica *replica;
	struct admin_note note;
	uint64_t attempt;
	enum err removal; /* written by the lane */
	enum err logged; /* the last reason for waiting */
	bool writes; /* the note is gone */
	struct instant writes_until;
};

static void put_reset_step(const struct admin_reset *a, struct buf *steps)
{
	struct buf admin = { 0 };

	kv_principal_put(&admin,
	    &(struct kv_principal){ .admin = 1, .digest = bytes_of(a->note.digest, KV_DIGEST_BYTES) });
	kv_step_put(steps, &(struct kv_step){ .kind = STEP_PUT_PRINCIPAL,
			       .key = bytes_text(ADMIN_NAME),
			       .value = buf_bytes(&admin),
			       .flags = KV_EXTENDED,
			       .options = KV_NEW_TOKEN });
	buf_free(&admin);
}

static void submit_reset(struct admin_reset *a)
{
	struct ipc_request q = { .id = ++a->attempt,
		.kind = REQUEST_READ,
		.level = LEVEL_LINEARIZABLE,
		.time_ms = ATTEMPT_MS,
		.credential = CREDENTIAL_OF_NODE };
	struct buf steps = { 0 }, txn = { 0 };

	if (a->writes) {
		q.kind = REQUEST_WRITE;
		q.token = bytes_of(a->note.digest, KV_DIGEST_BYTES);
		put_reset_step(a, &steps);
	} else {
		kv_step_put(&steps, &(struct kv_step){ .kind = STEP_GET_ACCESS });
	}
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	q.operation = buf_bytes(&txn);
	replica_request(a->replica, ADMIN_RESET_CLIENT, &q, loop_now(a->loop));
	buf_free(&steps);
	buf_free(&txn);
}

static void on_reset_time(void *arg)
{
	struct admin_reset *a = arg;

	if (a->writes && instant_passed(a->writes_until, loop_now(a->loop)))
		log_errorx("the cluster has not confirmed the new admin token; if the token does not work, "
			   "run --reset-access again");
	else
		submit_reset(a);
}

static void pause_reset(struct admin_reset *a)
{
	loop_timer_set(a->timer, instant_add(loop_now(a->loop), span_ms(PAUSE_MS)));
}

static void remove_admin_note(void *arg, struct jobs *jobs)
{
	struct admin_reset *a = arg;

	(void)jobs; /* a->job is the only one */
	a->removal = admin_note_forget(a->disk);
}

static void on_admin_note_removed(void *arg, struct job *job)
{
	struct admin_reset *a = arg;

	(void)job;
	if (a->removal != ERR_OK) {
		log_errorx("access was not reset, because DATA/" ADMIN_NOTE " cannot be removed: %s",
		    err_text(a->removal));
		return;
	}
	a->writes = true;
	a->writes_until = instant_add(loop_now(a->loop), span_ms(WRITING_MS));
	submit_reset(a);
}

void admin_reset_answer(struct admin_reset *a, const struct ipc_answer *answer)
{
	struct reader reader = reader_of(answer->result);
	struct kv_result result = { 0 };
	enum err e = (enum err)answer->error;

	if (e == ERR_OK)
		e = kv_result_get(&reader, &result) ? (enum err)result.error : ERR_MALFORMED;
	if (e != ERR_OK) {
		if (e != a->logged)
			log_warnx("the new admin token is not valid yet, retrying: %s", err_text(e));
		a->logged = e;
		pause_reset(a);
	} else if (!a->writes) {
		lane_submit(a->lane, &a->job);
	} else {
		log_warnx("ACCESS WAS RESET%s: the principal " ADMIN_NAME
			  " now has the token that --reset-access printed on this node, and all permissions",
		    result.replayed ? " by an earlier attempt" : "");
	}
}

struct admin_reset *admin_reset_start(struct loop *loop, struct disk *d, struct replica *r)
{
	struct admin_note note;
	struct admin_reset *a;
	enum err e = admin_note_read(&note, d);

	if (e != ERR_OK) {
		if (e != ERR_NOT_FOUND)
			log_errorx("DATA/" ADMIN_NOTE
				   " is ignored: %s; remove it, or run --reset-access again",
			    err_text(e));
		return NULL;
	}
	log_warnx("--reset-access was run on this node: asking the cluster to accept a new admin token");
	a = xmalloc(sizeof(*a));
	*a = (struct admin_reset){ .loop = loop, .disk = d, .replica = r, .note = note };
	a->timer = loop_timer_new(loop, on_reset_time, a);
	a->lane =
	    lane_thread_new(loop, "reset", (struct lane_work){ remove_admin_note, on_admin_note_removed, a });
	pause_reset(a);
	return a;
}

void admin_reset_stop(struct admin_reset *a)
{
	if (a == NULL || a->writes)
		return;
	replica_forget(a->replica, ADMIN_RESET_CLIENT);
	loop_timer_set(a->timer, INSTANT_NEVER);
}
