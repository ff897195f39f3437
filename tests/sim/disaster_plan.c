#include "tests/sim/dice.h"
#include "tests/sim/disaster.h"

void disaster_draw(struct plan *p)
{
	static const enum fault faults[] = { FAULT_KILL, FAULT_ISOLATE_ANY, FAULT_TIME_OF_DAY, FAULT_OUTAGE,
		FAULT_FILES, FAULT_HISTORY, FAULT_STOP };
	struct random own = { p->seed ^ 0x6469736173746572 };
	const uint64_t in_million = dice_between(&own, 200000, 700000), succession = random_below(&own, 4);

	p->is_disaster = p->ships = p->idle = p->in_order = true;
	p->nodes = p->members = dice_chance(&own, 400000) ? 1 : 3;
	for (size_t i = 0; i < countof(faults); i++)
		p->faults[faults[i]] = dice_chance(&own, in_million);
	p->faults[FAULT_ISOLATE_ANY] &= p->nodes > 1;
	p->faults[FAULT_NEW_HISTORY] = succession == 0;
	p->faults[FAULT_NEW_TIMELINE] = succession == 1;
	p->election = span_ms(1000);
	p->heartbeat = span_ms(250);
	p->request = span_ms(2000);
	p->segment_bytes = 512 * 1024;
	p->image_budget = p->log_budget = p->request_bytes_max = p->cache_bytes = 8 * 1024 * 1024;
	p->requests_max = 1024;
	p->hash_every = 1024;
	p->write_behind = span_ms(1000);
	p->latency_least = p->disk_least = span_us(100);
	p->latency_most = p->disk_most = span_ms(2);
	for (int n = 0; n < p->nodes; n++) {
		p->window_age[n] = span_ms(600000);
		p->window_memory[n] = 4 * 1024 * 1024;
		p->layouts[n].from = INSTANT_NEVER;
	}
}
