#include <inttypes.h>
#include <sysexits.h>
#include <time.h>

#include "common/log.h"
#include "worker/replica/datadir/revision_base.h"
#include "worker/offline/offline.h"

#define REMEDY                                                                                               \
	"set the clock, or give --revision-floor with a number above all revisions and tokens that clients " \
	"have seen"

struct date {
	char text[32];
};

static struct date date_of_us(uint64_t us)
{
	time_t seconds = (time_t)(us / 1000000);
	struct date d = { "?" };
	struct tm tm;

	if (gmtime_r(&seconds, &tm) != NULL)
		strftime(d.text, sizeof(d.text), "%Y-%m-%dT%H:%M:%SZ", &tm);
	return d;
}

static uint64_t read_time_of_day_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return now.tv_sec < 0 ? 0 : (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

int base_choose(const struct offline *o, uint64_t last, uint64_t *base)
{
	const struct base_facts facts = { last, read_time_of_day_us(), o->revision_floor };

	switch (revision_base_choose(facts, base)) {
	case BASE_BY_CLOCK:
	case BASE_BY_FLOOR:
		return EX_OK;
	case BASE_CLOCK_UNSET:
	case BASE_CLOCK_AHEAD:
		log_errorx("new revisions follow from the clock, and it shows %s, which is wrong: " REMEDY,
		    date_of_us(facts.clock_us).text);
		break;
	case BASE_CLOCK_BEHIND:
		log_errorx(
		    "new revisions follow from the clock, and it shows %s, but the old cluster has reached "
		    "index %" PRIu64 ", which stands for %s: " REMEDY,
		    date_of_us(facts.clock_us).text, last, date_of_us(last).text);
		break;
	case BASE_EXHAUSTED:
		log_errorx("new revisions would come too near 2^53 index=%" PRIu64 " revision_floor=%" PRIu64
			   " limit=%" PRIu64,
		    last, facts.floor, REVISION_BASE_MAX);
		break;
	}
	return EX_CONFIG;
}

void base_report(uint64_t base)
{
	uint64_t now_us = read_time_of_day_us();

	if (base > now_us)
		log_warnx("the new revisions are ahead of the clock, which shows %s: until %s, every further "
			  "restore or recovery needs --revision-floor",
		    date_of_us(now_us).text, date_of_us(base).text);
	else
		log_info("a later restore goes on above this cluster if its clock is past %s",
		    date_of_us(base).text);
}
