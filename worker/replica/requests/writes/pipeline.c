#include "worker/replica/requests/writes/pipeline.h"

#include <sys/param.h>

/* A probe may take this multiple of the base, and the slack. A busy log alone doubles the time: a write finds a sync under way. */
#define TARGET_BASES 3
#define TARGET_SLACK_MS 2
/* A slower probe of a nearly empty pipeline raises the base by this fraction of the difference. */
#define BASE_RISE_PART 8
/* From one probe to the next, the limit changes by at most these fractions. So a single stall does not empty the pipeline. */
#define SHRINK_PART 4
#define GROW_PART 2
/* A full pipeline hides that the way has become shorter. So one probe in this many gets a nearly empty one. */
#define DRAIN_PROBES 32

void pipeline_init(struct pipeline *p)
{
	*p = (struct pipeline){ .limit_us = PIPELINE_LIMIT_MIN_US };
}

static bool is_draining(const struct pipeline *p)
{
	return p->probes % DRAIN_PROBES == DRAIN_PROBES - 1;
}

bool pipeline_has_room(const struct pipeline *p, uint32_t plain_us)
{
	return p->used_us < MAX(is_draining(p) ? PIPELINE_LIMIT_MIN_US : p->limit_us, (uint64_t)2 * plain_us);
}

/* One share stays free, so that these writes alone never take all room from those that wait. */
bool pipeline_is_within_share(const struct pipeline *p, const struct flow_account *a, uint32_t cost_us)
{
	size_t shares = p->flows + (a->piped_us == 0) + 1;

	return (a->piped_us + cost_us) * shares <= p->limit_us;
}

struct passage pipeline_enter(
    struct pipeline *p, struct flow_account *a, uint32_t cost_us, struct instant now)
{
	bool is_probe = p->probe.state == PROBE_NONE;

	p->flows += a->piped_us == 0;
	a->piped_us += cost_us;
	p->used_us += cost_us;
	if (is_probe) {
		p->probe.state = PROBE_INSIDE;
		p->probe.entered = now;
		p->probe.peak_us = 0;
	}
	p->probe.peak_us = MAX(p->probe.peak_us, p->used_us);
	return (struct passage){ a, cost_us, is_probe };
}

void pipeline_leave(struct pipeline *p, struct passage *passage, bool was_applied)
{
	if (passage->account == NULL)
		return;
	p->used_us -= passage->cost_us;
	passage->account->piped_us -= passage->cost_us;
	p->flows -= passage->account->piped_us == 0;
	if (passage->is_probe)
		p->probe.state = was_applied ? PROBE_THROUGH : PROBE_NONE;
	*passage = (struct passage){ 0 };
}

/* If the way has become longer, the limit falls to its minimum. The probes then count as unhindered, and the base follows them. */
static void learn_base(struct pipeline *p, struct span took)
{
	if (p->base.ns == 0 || took.ns < p->base.ns)
		p->base = took;
	else if (p->probe.peak_us <= (uint64_t)2 * PIPELINE_LIMIT_MIN_US)
		p->base.ns += (took.ns - p->base.ns) / BASE_RISE_PART;
}

void pipeline_adjust(struct pipeline *p, struct instant now)
{
	struct span took, target;
	double fitting_us;

	if (p->probe.state != PROBE_THROUGH)
		return;
	p->probe.state = PROBE_NONE;
	p->probes++;
	took.ns = MAX(instant_between(p->probe.entered, now).ns, 1);
	learn_base(p, took);
	target.ns = p->base.ns * TARGET_BASES + span_ms(TARGET_SLACK_MS).ns;
	fitting_us = (double)p->limit_us * (double)target.ns / (double)took.ns;
	if (took.ns > target.ns)
		p->limit_us = MAX(MAX((uint64_t)fitting_us, p->limit_us - p->limit_us / SHRINK_PART),
		    PIPELINE_LIMIT_MIN_US);
	else if (p->probe.peak_us >= p->limit_us)
		p->limit_us = (uint64_t)MIN(fitting_us, (double)p->limit_us * (1 + 1.0 / GROW_PART));
}
