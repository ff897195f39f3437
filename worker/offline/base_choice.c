#include <inttypes.h>
#include <sys/param.h>
#include <sysexits.h>
#include <time.h>

#include "common/report/log.h"
#include "worker/replica/datadir/revision_base.h"
#include "worker/offline/offline.h"

#define REMEDY                                                                                               \
	"set the clock, or set --revision-floor to a number above all revisions and tokens that clients "    \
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

static struct base_facts gather_facts(const struct offline *o, struct old_cluster old)
{
	return (struct base_facts){ .last = old.last,
		.clock_us = read_time_of_day_us(),
		.floor = o->revision_floor,
		.level = old.level,
		.exact = o->revision_base };
}

int base_choose(const struct offline *o, struct old_cluster old, uint64_t *base)
{
	const struct base_facts facts = gather_facts(o, old);

	switch (revision_base_choose(facts, base)) {
	case BASE_BY_CLOCK:
	case BASE_BY_FLOOR:
	case BASE_BY_OPERATOR:
		return EX_OK;
	case BASE_CLOCK_UNSET:
	case BASE_CLOCK_AHEAD:
		log_errorx(
		    "new revisions are derived from the clock, but it shows %s, which is wrong: " REMEDY,
		    date_of_us(facts.clock_us).text);
		break;
	case BASE_CLOCK_BEHIND:
		log_errorx("new revisions are derived from the clock, which shows %s, but the old cluster "
			   "reached index %" PRIu64 ", which corresponds to %s: " REMEDY,
		    date_of_us(facts.clock_us).text, old.last,
		    date_of_us(revision_base_time_us(revision_base_scale(facts), old.last)).text);
		break;
	case BASE_EXHAUSTED:
		log_errorx("new revisions would be too close to 2^53 index=%" PRIu64 " revision_%s=%" PRIu64
			   " limit=%" PRIu64,
		    old.last, facts.exact != 0 ? "base" : "floor", MAX(facts.floor, facts.exact),
		    REVISION_BASE_MAX);
		break;
	case BASE_TOO_LOW:
		log_errorx(
		    "--revision-base must be at least %" PRIu64
		    ", or revisions and fencing tokens already used in this data would be issued twice",
		    revision_base_least(old.last));
		break;
	}
	return EX_CONFIG;
}

uint64_t base_choose_term(uint64_t last_term, uint64_t base)
{
	return revision_base_term(last_term, base, read_time_of_day_us());
}

/* Only the feature level has made the base long, so the operator may know better. */
static void offer_short_revisions(struct base_facts facts)
{
	uint64_t base = revision_base_at(BASE_SCALE_SHORT, facts.clock_us);

	if (base > facts.last)
		log_warnx(
		    "the new revisions have 16 digits, but Lua clients keep only 14: the data is at feature "
		    "level %u, so an earlier restore may have issued fencing tokens of that length. For "
		    "short revisions, restore a backup of the old cluster with --revision-base %" PRIu64
		    ". That is safe if no client has seen a higher revision or token, from an earlier "
		    "restore or from this one",
		    facts.level, base);
}

void base_report(const struct offline *o, struct old_cluster old, uint64_t base)
{
	const struct base_facts facts = gather_facts(o, old);
	enum base_scale scale = revision_base_scale_of(base);
	uint64_t base_us = revision_base_time_us(scale, base);
	bool has_grown = scale == BASE_SCALE_LONG && revision_base_scale_of(old.last) == BASE_SCALE_SHORT;

	if (base_us > facts.clock_us)
		log_warnx("the new revisions are ahead of the clock, which shows %s: until %s, every further "
			  "restore or recovery needs --revision-floor",
		    date_of_us(facts.clock_us).text, date_of_us(base_us).text);
	else if (facts.exact != 0)
		log_warnx("revisions continue from --revision-base: use that number only once, because "
			  "another cluster would issue the same revisions and fencing tokens");
	else
		log_info("if this cluster is restored again, revisions and fencing tokens will keep rising, "
			 "as long as that machine's clock is past %s",
		    date_of_us(base_us).text);
	if (has_grown && MAX(facts.floor, facts.exact) == 0)
		offer_short_revisions(facts);
	if (has_grown)
		log_warnx("if you later restore a backup with shorter revisions, set --revision-floor above "
			  "this cluster's revisions, or fencing tokens may decrease");
}

uint64_t base_time_ms(void)
{
	return read_time_of_day_us() / 1000;
}
