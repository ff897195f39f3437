#include "worker/backup/scheduled/saver.h"

#include <sysexits.h>

#include "common/report/log.h"
#include "worker/backup/scheduled/files.h"
#include "worker/backup/shipment.h"
#include "worker/replica/replica.h"

#define FIRST_REQUEST_ID ((uint64_t)1 << 62) /* beyond those of the shipper */
#define TICK_MS 100
/* A backup holds the replica's only scan, so it must not wait for a hanging disk for ever. */
#define STALL_MS 60000
#define AWAITED_STALL_MS 10000
#define STOP_MS 1000

struct saver {
	struct worker *worker;
	struct ipc *consensus;
	struct loop_timer *timer; /* runs until the shipment is idle */
	struct shipment shipment;
	struct backup_files files;
	bool only_inspects, is_awaited;
	struct instant stop_limit; /* INSTANT_NEVER: it does not stop */
};

static void on_saving_ended(void *arg, const struct shipment_end *end)
{
	struct saver *s = arg;
	const struct backup_file *newest = &s->files.newest;

	if (end->error != ERR_OK)
		ipc_send_saved(s->consensus, &(struct ipc_saved){ .failure = bytes_text(end->why) });
	else if (end->kind == SHIPMENT_INSPECTION && !s->only_inspects)
		shipment_send_base(&s->shipment, (struct backup_history){ 0 }, 0);
	else
		ipc_send_saved(s->consensus,
		    &(struct ipc_saved){ .time = (uint64_t)newest->time, .bytes = newest->bytes });
}

static void on_saver_tick(void *arg)
{
	struct saver *s = arg;
	const struct instant now = loop_now(s->worker->loop);
	const int64_t stall_ms = span_to_ms(uploader_stall(&s->shipment.uploader, now));

	if (shipment_is_idle(&s->shipment)) {
		ipc_send_saver(s->consensus, &(struct ipc_saver){});
		return;
	}
	loop_timer_set(s->timer, instant_add(now, span_ms(TICK_MS)));
	if (s->shipment.kind == SHIPMENT_NONE || stall_ms <= (s->is_awaited ? AWAITED_STALL_MS : STALL_MS))
		return;
	on_saving_ended(s,
	    &(struct shipment_end){ .error = ERR_IO,
		.why = s->is_awaited
			   ? "nothing could be written for ten seconds, and the continuous backup is waiting"
			   : "nothing could be written for a minute" });
	shipment_cancel(&s->shipment);
}

/* Each backup begins with an inspection, so that a directory that is missing or hangs costs no scan. */
void saver_on_order(struct saver *s, const struct ipc_save *m)
{
	const struct conf *c = s->worker->conf;
	struct buf why = { 0 };

	if (s->stop_limit.ns != INSTANT_NEVER.ns)
		return;
	assert(shipment_is_idle(&s->shipment));
	backup_files_name(&s->files, m->directory, m->cluster, c->node_id);
	s->files.keep = m->keep;
	/* The supervisor has checked them. A plain file must never take an encrypted one's place. */
	if (!age_parse_recipients(
		c->backup_encrypt_files ? c->backup_recipients : "", &s->files.recipients, &why))
		fatalx(EX_CONFIG, "[backup] recipients: %s", buf_text(&why));
	/* The data may be on the same filesystem. Below twice the mark, the node would begin to give up files. */
	s->files.reserve = 2 * replica_free_mark_bytes(c->log_segment);
	s->only_inspects = m->only_inspects;
	shipment_inspect(&s->shipment, (struct backup_history){ 0 });
	on_saver_tick(s);
}

void saver_on_answer(struct saver *s, const struct ipc_answer *a)
{
	shipment_on_answer(&s->shipment, a);
}

void saver_reset(struct saver *s)
{
	shipment_cancel(&s->shipment);
	loop_timer_set(s->timer, loop_now(s->worker->loop));
}

void saver_reload(struct saver *s)
{
	s->files.keep = (size_t)s->worker->conf->backup_keep;
}

void saver_set_awaited(struct saver *s, bool is_awaited)
{
	s->is_awaited = is_awaited;
}

void saver_stop(struct saver *s)
{
	s->stop_limit = instant_add(loop_now(s->worker->loop), span_ms(STOP_MS));
	shipment_cancel(&s->shipment);
}

bool saver_has_stopped(const struct saver *s)
{
	return s->stop_limit.ns != INSTANT_NEVER.ns &&
	       (shipment_is_idle(&s->shipment) || instant_passed(s->stop_limit, loop_now(s->worker->loop)));
}

struct saver *saver_new(struct worker *w, const struct shipper_env *env, struct ipc *consensus)
{
	static const struct age_keys no_recipients;
	struct saver *s = xmalloc(sizeof(*s));

	*s = (struct saver){ .worker = w,
		.consensus = consensus,
		.timer = loop_timer_new(w->loop, on_saver_tick, s),
		.shipment = { .env = env, .ended = on_saving_ended, .arg = s, .id = FIRST_REQUEST_ID },
		.files = { .target.data_dir = xstrdup(w->conf->node_data), .dir = -1, .fd = -1 },
		.stop_limit = INSTANT_NEVER };
	shipment_start(&s->shipment, "scheduled", &s->files.target, &no_recipients);
	s->shipment.uploader.run = backup_files_run;
	return s;
}
