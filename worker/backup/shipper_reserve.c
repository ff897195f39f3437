#include "worker/backup/shipper_reserve.h"

#include <sys/param.h>

#include "common/report/log.h"

/* Of the heartbeat, from one look to the next. The cache of a file server may lag by as much. */
#define LOOK_PERIODS 6
#define LOOK_MS_MAX 60000

static void show_looks(const struct shipper *s)
{
	metric_set(s->env.metrics->backup_target_confirmed, s->look.verdict == LOOK_CONFIRMED);
	metric_set(s->env.metrics->backup_target_differs, s->look.verdict == LOOK_DIFFERS);
}

static void forget_looks(struct shipper *s)
{
	s->look = (struct look){ 0 };
	show_looks(s);
}

/* The doubt must outlast the change of roles, also on an idle cluster. */
void shipper_leave_reserve(struct shipper *s)
{
	metric_set(s->env.metrics->backup_target_lacked, s->look.verdict == LOOK_DIFFERS);
	forget_looks(s);
}

/* After a miss it looks again as soon as the shipper has written another heartbeat. */
void shipper_look_if_due(struct shipper *s)
{
	const int64_t pause_ms = LOOK_PERIODS * span_to_ms(s->o.heartbeat);
	const struct ipc_duty *m = &s->duty;
	struct look *l = &s->look;

	if (m->claimant == 0 || !shipment_is_idle(&s->bases))
		return;
	if (m->claimant != l->claimant) {
		forget_looks(s);
		l->claimant = m->claimant;
	}
	if (!instant_passed(l->at, shipper_now(s)) && !(l->missed_ms != 0 && l->missed_ms != m->claimed_ms))
		return;
	l->claimed_ms = m->claimed_ms;
	l->at = shipper_in(s, pause_ms > 0 ? MIN(pause_ms, LOOK_MS_MAX) : LOOK_MS_MAX);
	shipment_look(&s->bases, (struct backup_history){ m->cluster, m->claimed_timeline, "" });
}

/* One miss proves nothing, because a second shipper may have written last. But the file must have changed by the next claim. */
static enum look_verdict judge_look(struct look *l, const struct heartbeat *h)
{
	const bool is_stuck = l->missed_ms != 0 && l->missed_ms != l->claimed_ms &&
			      h->shipper == l->found.shipper && h->sequence == l->found.sequence;

	l->found = *h;
	if (h->shipper == l->claimant && h->written_ms + LOOK_PERIODS * h->period_ms >= l->claimed_ms) {
		l->missed_ms = 0;
		return LOOK_CONFIRMED;
	}
	l->missed_ms = l->claimed_ms;
	return is_stuck || l->verdict == LOOK_DIFFERS ? LOOK_DIFFERS : LOOK_UNSURE;
}

void shipper_take_look(struct shipper *s, const struct shipment_end *end)
{
	const enum look_verdict before = s->look.verdict;

	if (stages_have_turn(&s->stages))
		return;
	s->look.verdict =
	    end->error == ERR_OK ? judge_look(&s->look, &end->job->beat.heartbeat) : LOOK_UNSURE;
	if (s->look.verdict == LOOK_DIFFERS && before != LOOK_DIFFERS)
		log_warnx("the continuous backup does not arrive on this node's target: another node writes "
			  "heartbeats that this node cannot see, so one of the two has a wrong mount or "
			  "endpoint history=%s",
		    chain_history_name(s->bases.history).text);
	else if (s->look.verdict == LOOK_CONFIRMED && before == LOOK_DIFFERS)
		log_info("the continuous backup is arriving on this node's target again");
	show_looks(s);
}
