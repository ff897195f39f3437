#include "worker/backup/chain/promise.h"

#include <sys/param.h>

#define CLOCK_SLACK_MS 600000 /* another node may prune by a clock that is ahead */

struct backup_promise promise_later(struct backup_promise a, struct backup_promise b)
{
	if (a.revision != b.revision)
		return a.revision > b.revision ? a : b;
	return a.retention_ms <= b.retention_ms ? a : b;
}

/* The pruning removes a base only when a later one is older than the retention. It does not trust a date that goes back, unless the
 * one before it lies in the future. */
bool promise_is_kept(struct backup_promise p, struct backup_point oldest, uint64_t now_ms)
{
	const uint64_t age_ms = now_ms - MIN(now_ms, oldest.time_ms);
	const bool is_backdated = oldest.time_ms < p.time_ms && p.time_ms <= now_ms;

	if (p.revision == 0 || oldest.index == 0)
		return p.revision == 0;
	return oldest.revision <= p.revision ||
	       (!is_backdated && age_ms >= p.retention_ms - MIN(p.retention_ms / 2, CLOCK_SLACK_MS));
}

struct chain_text promise_describe(struct backup_promise p)
{
	return chain_describe_point((struct backup_point){ .revision = p.revision, .time_ms = p.time_ms });
}
