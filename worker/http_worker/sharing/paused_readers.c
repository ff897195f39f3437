#include "worker/http_worker/sharing/paused_readers.h"

#include <sys/param.h>

#include "common/conf/etcd_mode.h"
#include "worker/http_worker/sharing/pools.h"

/* Allotments wait for moments in any burst. Room is lacking if they do so for this long. */
#define AWAITED_MS 1000
/* The server asks at least once a second. After a longer gap there was no paused reader, and the last look tells nothing. */
#define LOOK_GAP_MS 5000
/* The consensus worker holds large reads back when small answers fill [limits] result_bytes. They may have this part of it. */
#define RESULTS_PART 4

static bool is_memory_needed(struct http *h, bool has_just_looked)
{
	struct paused_readers *p = &h->paused_readers;
	const struct conf *conf = h->worker->conf;

	if (!pools_are_awaited(h))
		p->awaited = INSTANT_NEVER;
	else if (p->awaited.ns == INSTANT_NEVER.ns || !has_just_looked)
		p->awaited = http_now(h);
	return instant_passed(instant_add(p->awaited, span_ms(AWAITED_MS)), http_now(h)) ||
	       pools_are_nearly_full(h) ||
	       server_unsent(h->server) > conf->limits_result_bytes / RESULTS_PART / conf->http_workers;
}

/* A node sends only one or two backups at a time, and each keeps files on its disk. */
static bool is_backup_in_the_way(struct http *h, bool has_just_looked)
{
	const uint64_t before = h->paused_readers.backup_refusals;
	uint64_t refusals = 0;
	bool is_full = false;

	for (unsigned slot = 0; slot < MIN(*h->responses.board.count, METRIC_SLOTS); slot++) {
		const struct metrics *m = metric_slot(h->worker->board, slot);

		refusals += m->backup_refusals_total->value;
		is_full |= m->full->value != 0;
	}
	h->paused_readers.backup_refusals = refusals;
	return h->streams > 0 && (is_full || (has_just_looked && refusals != before));
}

bool paused_readers_are_spared(void *arg)
{
	struct http *h = arg;
	struct paused_readers *p = &h->paused_readers;

	if (etcd_mode_has(h->worker->conf, ETCD_MODE_PAUSED_READERS) && p->looked.ns != http_now(h).ns) {
		const bool has_just_looked =
		    !instant_passed(instant_add(p->looked, span_ms(LOOK_GAP_MS)), http_now(h));
		const bool is_needed = is_memory_needed(h, has_just_looked);

		p->are_spared = !is_backup_in_the_way(h, has_just_looked) && !is_needed;
		p->looked = http_now(h);
	}
	return p->are_spared;
}
