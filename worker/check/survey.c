#include "worker/check/survey.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/report/log.h"

#define ANSWER_SECONDS 120 /* etcd reads its whole database for a hash */
#define CATCH_UP span_ms(10000)
#define CATCH_UP_PAUSE_US 100000 /* it grows, because each question costs etcd a hash */
#define COMPARISONS_MOST 4 /* a compaction may come in between */
#define COMPARISON_PAUSE_SECONDS 2

struct asked_etcd {
	const struct etcd_member *member;
	const char *name;
	struct bytes url;
	bool answers;
	/* Of the last comparison. */
	enum { HASH_UNKNOWN, HASH_KNOWN, HASH_NOT_REACHED } outcome;
	uint64_t revision, compacted, hash;
	uint64_t first_compacted; /* in the first comparison */
};

struct etcd_survey {
	struct probe_plan plan;
	struct asked_etcd all[ETCD_MEMBERS_MAX];
	size_t count;
};

/* Numbers become doubles, because ids are beyond jansson's integers. NULL: it has not answered with JSON. */
static json_t *ask_etcd(struct etcd_survey *s, const struct asked_etcd *m, const char *path, const char *body)
{
	struct buf text = { 0 };
	json_t *answer = NULL;

	alarm(ANSWER_SECONDS);
	s->plan.url = m->url;
	if (m->url.size > 0 && probe_get(&s->plan, path, body, &text))
		answer = json_loads(buf_text(&text), JSON_DECODE_INT_AS_REAL, NULL);
	buf_free(&text);
	return answer;
}

/* --- the members --- */

static bool is_listed_alike(const json_t *list, const struct etcd_member *m)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *listed = json_array_get(list, i);

		if (json_number_value(json_object_get(listed, "id")) == (double)m->id)
			return json_is_true(json_object_get(listed, "isLearner")) == m->learner;
	}
	return false;
}

static void compare_member_list(struct etcd_survey *s, struct asked_etcd *m)
{
	json_t *list = ask_etcd(s, m, "/members", "");
	bool is_same = json_array_size(list) == s->count;

	for (size_t i = 0; i < s->count; i++)
		is_same &= is_listed_alike(list, s->all[i].member);
	if ((m->answers = json_is_array(list)) && !is_same)
		log_errorx(
		    "etcd at %s lists different voters or learners than this member's files do: %zu members "
		    "against %zu. If members are being changed, check again afterwards. Otherwise compare "
		    "etcdctl member list on both, and replace the member that is wrong",
		    m->name, json_array_size(list), s->count);
	json_decref(list);
}

/* --- their data --- */

static uint64_t number_in(const json_t *object, const char *name)
{
	const double number = json_number_value(json_object_get(object, name));

	return number > 0 && number < 0x1p63 ? (uint64_t)number : 0;
}

/* Revision 0 is the member's present one. */
static void ask_for_hash(struct etcd_survey *s, struct asked_etcd *m, uint64_t revision)
{
	char *question = xasprintf("{\"revision\":%" PRIu64 "}", revision);
	json_t *answer = m->answers ? ask_etcd(s, m, "/members/hashkv", question) : NULL;

	m->outcome = json_is_object(json_object_get(answer, "header")) ? HASH_KNOWN : HASH_UNKNOWN;
	m->revision = number_in(json_object_get(answer, "header"), "revision");
	m->compacted = number_in(answer, "compact_revision");
	m->hash = number_in(answer, "hash");
	json_decref(answer);
	free(question);
}

/* It asks for no future revision, to which etcd 3.4 gives no answer at all. */
static void await_hash(struct etcd_survey *s, struct asked_etcd *m, uint64_t revision)
{
	const struct instant deadline = instant_add(clock_now(), CATCH_UP);

	for (useconds_t pause = CATCH_UP_PAUSE_US; m->outcome == HASH_KNOWN && m->revision < revision;
	    pause += CATCH_UP_PAUSE_US) {
		const bool is_last_try = instant_passed(deadline, clock_now());

		usleep(pause);
		ask_for_hash(s, m, 0);
		if (is_last_try && m->outcome == HASH_KNOWN && m->revision < revision)
			m->outcome = HASH_NOT_REACHED;
	}
	if (m->outcome == HASH_KNOWN && m->revision > revision)
		ask_for_hash(s, m, revision);
}

/* Asks all for their hashes at the highest revision, and returns that. At a lower one, a missed last write would not show. */
static uint64_t collect_hashes(struct etcd_survey *s)
{
	uint64_t highest = 0;

	for (struct asked_etcd *m = s->all; m < s->all + s->count; m++) {
		ask_for_hash(s, m, 0);
		highest = MAX(highest, m->revision);
	}
	for (struct asked_etcd *m = s->all; m < s->all + s->count; m++)
		await_hash(s, m, highest);
	return highest;
}

static const struct asked_etcd *find_first_hash(const struct etcd_survey *s)
{
	for (const struct asked_etcd *m = s->all; m < s->all + s->count; m++)
		if (m->outcome == HASH_KNOWN)
			return m;
	return NULL;
}

/* etcd's hash covers the past too, so it depends on the last compaction. */
static bool are_hashes_comparable(const struct etcd_survey *s)
{
	const struct asked_etcd *first = find_first_hash(s);

	for (const struct asked_etcd *m = s->all; m < s->all + s->count; m++)
		if (m->answers && m->outcome != HASH_NOT_REACHED &&
		    (m->outcome == HASH_UNKNOWN || m->compacted != first->compacted))
			return false;
	return true;
}

static void report_hashes(const struct etcd_survey *s, uint64_t revision)
{
	const struct asked_etcd *first = find_first_hash(s);
	struct buf found = { 0 }, unchecked = { 0 };
	size_t compared = 0;
	bool differ = false, is_missed = false;

	for (const struct asked_etcd *m = s->all; m < s->all + s->count; m++) {
		if (m->outcome == HASH_NOT_REACHED) {
			buf_printf(&found, "; %s is still at revision %" PRIu64, m->name, m->revision);
			differ = true;
		} else if (m->outcome == HASH_KNOWN && m->compacted == first->compacted) {
			buf_printf(&found, "; %s has the hash %" PRIu64, m->name, m->hash);
			differ |= m->hash != first->hash;
			compared++;
		} else if (m->outcome == HASH_KNOWN && m->compacted == m->first_compacted &&
			   first->compacted == first->first_compacted) {
			buf_printf(&found,
			    "; %s is still compacted at revision %" PRIu64 ", and %s at %" PRIu64, m->name,
			    m->compacted, first->name, first->compacted);
			differ = true;
		} else {
			is_missed |= m->answers;
			buf_printf(&unchecked, "%s%s", unchecked.size > 0 ? ", " : "", m->name);
		}
	}
	if (differ)
		log_errorx("etcd's members have different data at revision %" PRIu64
			   "%s. Unless one is only catching up, it has missed or changed a write: remove "
			   "that member, and add it again with an empty directory",
		    revision, buf_text(&found));
	else if (compared > 1)
		log_info("%zu members have the same data at revision %" PRIu64, compared, revision);
	if (unchecked.size > 0)
		(is_missed ? log_warnx : log_info)("not checked: whether the data is the same at %s, where "
						   "no etcd reported a comparable hash",
		    buf_text(&unchecked));
	buf_free(&found);
	buf_free(&unchecked);
}

static void compare_data(struct etcd_survey *s)
{
	uint64_t revision = collect_hashes(s);

	for (struct asked_etcd *m = s->all; m < s->all + s->count; m++)
		m->first_compacted = m->outcome == HASH_KNOWN ? m->compacted : UINT64_MAX;
	for (int i = 1; i < COMPARISONS_MOST && !are_hashes_comparable(s); i++) {
		sleep(COMPARISON_PAUSE_SECONDS);
		revision = collect_hashes(s);
	}
	report_hashes(s, revision);
}

void survey_members(struct probe_plan plan, struct etcd_directory *d, const struct bytes *urls)
{
	struct etcd_survey s = { plan, .count = d->members.count };
	bool any_answers = false;

	for (size_t i = 0; i < s.count; i++) {
		struct etcd_member *m = &d->members.list[i];

		s.all[i] = (struct asked_etcd){ m, m->name.size > 0 ? buf_text(&m->name) : "a new member",
			.url = urls[i] };
	}
	for (size_t i = 0; i < s.count; i++) {
		compare_member_list(&s, &s.all[i]);
		any_answers |= s.all[i].answers;
	}
	if (!any_answers)
		log_info("not checked: the members and their data, because no etcd answers at a peer URL");
	else if (s.count > 1)
		compare_data(&s);
}
