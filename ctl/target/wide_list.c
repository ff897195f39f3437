#include "ctl/target/wide_list.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/os/thread.h"
#include "worker/backup/target/open.h"

#define RANGES_MOST 4
#define RANGE_INDEXES_LEAST 1000 /* the names of one page */

struct delta_range {
	struct inventory inventory; /* with a target of its own */
	uint64_t after, last;
	struct chain_files files;
	enum err error;
	pthread_t thread;
};

static void *list_delta_range(void *arg)
{
	struct delta_range *x = arg;

	x->error = inventory_deltas_until(&x->inventory, x->after, x->last, &x->files);
	return NULL;
}

static void begin_delta_range(const struct target_reading *r, struct delta_range *x)
{
	struct buf why = { 0 };

	/* The URL has been opened before, so this cannot fail. */
	x->inventory = (struct inventory){ .target = target_open(r->root, r->credentials, 0, &why),
		.history = r->playback.inventory.history };
	buf_free(&why);
	x->thread = thread_start("list", list_delta_range, x);
}

static void append_delta_range(struct chain_files *to, const struct chain_files *more)
{
	to->cap = to->count + more->count + 1;
	to->list = xreallocarray(to->list, to->cap, sizeof(*to->list));
	for (size_t i = 0; i < more->count; i++)
		to->list[to->count++] = more->list[i];
}

enum err wide_list_deltas(struct target_reading *r, uint64_t index, uint64_t known, struct chain_files *out)
{
	const uint64_t width = known - MIN(known, index);
	const size_t count = (size_t)MIN(width / RANGE_INDEXES_LEAST, RANGES_MOST);
	struct delta_range ranges[RANGES_MOST];
	enum err e = ERR_OK;

	if (count < 2)
		return inventory_deltas(&r->playback.inventory, index, out);
	for (size_t i = 0; i < count; i++) {
		ranges[i] = (struct delta_range){ .after = index + width / count * i,
			.last = i + 1 < count ? index + width / count * (i + 1) : UINT64_MAX };
		begin_delta_range(r, &ranges[i]);
	}
	out->count = 0;
	for (struct delta_range *x = ranges; x < ranges + count; x++) {
		thread_must(pthread_join(x->thread, NULL));
		if (e == ERR_OK && x->error != ERR_OK)
			e = target_fail(r->playback.inventory.target, x->error, "%s",
			    buf_text(&x->inventory.target->why));
		append_delta_range(out, &x->files);
		free(x->files.list);
		target_close(x->inventory.target);
	}
	return e;
}
