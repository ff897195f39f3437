#include "tests/sim/founders.h"

bool founders_have_seed(uint64_t seed)
{
	return seed / 10000 == FOUNDERS_SEED / 10000 || (seed >= 100000 && seed % 16 == 11);
}

void founders_draw(struct plan *p)
{
	struct random own = { p->seed ^ 0x666f756e64657273U };

	p->founding = (int)dice_between(&own, FOUNDING_BARE, FOUNDING_WAYS - 1);
	p->installed = p->founding == FOUNDING_ETCD_OF_ONE || p->founding == FOUNDING_ETCD;
	p->idle = p->in_order = true;
	p->nodes = (int)dice_between(&own, 3, 5);
	p->members = p->founding == FOUNDING_LIST || p->founding == FOUNDING_ETCD
			 ? (int)dice_between(&own, 2, (uint64_t)p->nodes)
			 : 1;
	p->election = dice_span_skewed(&own, span_ms(200), span_ms(1000));
	p->heartbeat = (struct span){ p->election.ns / 5 };
	p->request = span_ms(3000);
	p->segment_bytes = UINT64_C(512) * 1024;
	p->image_budget = p->log_budget = p->request_bytes_max = p->cache_bytes = 16 * p->segment_bytes;
	p->requests_max = 1024;
	p->latency_least = p->disk_least = span_us(100);
	p->latency_most = dice_span_skewed(&own, span_us(200), span_ms(10));
	p->disk_most = dice_span_skewed(&own, span_us(200), span_ms(10));
	p->turn = dice_chance(&own, 500000) ? span_us(0) : span_us(200);
	for (int n = 0; n < p->nodes; n++) {
		p->window_age[n] = span_ms(600000);
		p->window_memory[n] = p->segment_bytes;
		p->layouts[n].from = INSTANT_NEVER;
	}
}

void founders_tell(const struct plan *p, struct buf *out)
{
	static const char *const ways[FOUNDING_WAYS] = {
		[FOUNDING_BARE] = "neither members nor join",
		[FOUNDING_LIST_OF_ONE] = "a list of one",
		[FOUNDING_LIST] = "a list of several",
		[FOUNDING_BOOTSTRAP] = "join and bootstrap",
		[FOUNDING_ETCD_OF_ONE] = "an initial cluster of one",
		[FOUNDING_ETCD] = "an initial cluster of several",
	};

	buf_printf(out, "%d nodes, founded with %s; a lost disk", p->nodes, ways[p->founding]);
}
