#include "ctl/target/check.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/param.h>

#include "ctl/cli/options.h"
#include "ctl/io/output.h"
#include "ctl/target/claim.h"
#include "ctl/target/wide_list.h"
#include "worker/backup/chain/verification.h"

#define AWAITED_INTERVALS 3 /* beyond --timeout */
#define INTERVAL_MS_MAX 60000
#define POLL_MS 500
#define OVERDUE_PERIODS 3

struct target_check {
	struct target_reading reading; /* comes first, because it is the `arg` of its playback */
	struct claim claim;
	uint64_t revision, index; /* the cluster's, when the check began */
	struct instant deadline; /* for its files to arrive */
	struct backup_history named; /* by the URL; zeros: none */
	struct survey survey;
	struct chain_files bases;
	struct buf samples; /* of the deltas after the newest base, the last struct chain_file for each key */
	struct heartbeat heartbeat;
	struct backup_point from, to;
	const char *key; /* "fits", "not tried" or "not needed"; NULL: a file was not read */
	json_t *problems, *warnings, *notes;
	int status;
};

/* Takes the text, which need not be UTF-8. */
static void add_check_line(json_t *lines, const char *lead, char *text)
{
	for (char *c = text; *c != '\0'; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
	if (lead != NULL)
		remark("%s%s", lead, text);
	json_array_append_new(lines, json_string(text));
	free(text);
}

static void fail_check(struct target_check *c, char *text)
{
	add_check_line(c->problems, "", text);
	c->status = EXIT_DAMAGED;
}

static void warn_in_check(struct target_check *c, char *text)
{
	add_check_line(c->warnings, "warning: ", text);
}

/* False: the time is over. */
static bool pause_check(const struct target_check *c, const char *awaited)
{
	if (instant_passed(c->deadline, clock_now()))
		return false;
	output_live(awaited);
	poll(NULL, 0, POLL_MS);
	return true;
}

/* --- the history --- */

/* A restore of the URL reaches only the history that it names, and those within that. */
static const struct surveyed *find_claimed_history(const struct target_check *c)
{
	const struct backup_history claimed = c->claim.history;
	const struct surveyed *found = NULL;

	for (const struct surveyed *x = c->survey.list; x < c->survey.list + c->survey.count; x++) {
		const struct backup_history h = x->history;

		if (h.cluster != claimed.cluster ||
		    (claimed.timeline != 0 && h.timeline != claimed.timeline) ||
		    (c->named.timeline != 0 && !backup_history_equal(h, c->named) &&
			!backup_history_is_within(h, c->named)))
			continue;
		if (found == NULL || x->last_ms > found->last_ms)
			found = x;
	}
	return found;
}

/* The rights may cover only the history that the URL names. */
static bool look_for_claimed_history(struct target_check *c)
{
	struct inventory *v = &c->reading.playback.inventory;
	const struct surveyed *found;
	enum err e;

	free(c->survey.list);
	if ((e = survey_take(v->target, (struct backup_history){ 0 }, &c->survey)) == ERR_PERMISSION &&
	    c->named.timeline != 0) {
		free(c->survey.list);
		e = survey_take(v->target, c->named, &c->survey);
	}
	reading_require(&c->reading, e);
	found = find_claimed_history(c);
	v->history = found != NULL ? found->history : (struct backup_history){ 0 };
	if (found != NULL)
		reading_require(&c->reading, inventory_bases(v, &c->bases));
	return found != NULL && c->bases.count > 0;
}

static void tell_of_other_histories(struct target_check *c)
{
	const struct surveyed own = survey_find(&c->survey, c->reading.playback.inventory.history);
	const struct chain_text name = chain_history_name(own.history);

	if (own.history.within[0] != '\0')
		warn_in_check(c, xasprintf("generation %s is nested in another, and would be deleted with "
					   "it; [backup] target should not end with the name of a generation",
				     name.text));
	for (const struct surveyed *x = c->survey.list; x < c->survey.list + c->survey.count; x++) {
		SCOPED_BUF text = { 0 };

		if (backup_history_equal(x->history, own.history))
			continue;
		if (own.history.timeline == 0)
			buf_printf(
			    &text, "the target has generation %s", chain_history_name(x->history).text);
		if (own.history.timeline != 0 && survey_compare(x, &own, &text))
			warn_in_check(c, xstrdup(buf_text(&text)));
		else
			add_check_line(c->notes, NULL, xstrdup(buf_text(&text)));
	}
}

/* A restore enters a history within another by their dates, and cannot ask the cluster. */
static void check_choice_of_restore(struct target_check *c)
{
	struct playback p = { .inventory = c->reading.playback.inventory };
	const struct backup_history own = p.inventory.history;

	for (const struct surveyed *x = c->survey.list; x < c->survey.list + c->survey.count; x++)
		if (!x->is_discarded && backup_history_is_within(p.inventory.history, x->history))
			p.inventory.history = x->history;
	if (c->named.timeline != 0)
		p.inventory.history = c->named;
	reading_require(&c->reading, restore_enter_history(&p));
	if (!backup_history_equal(p.inventory.history, own))
		fail_check(
		    c, xasprintf(
			   "a restore of this target would read generation %s, but the cluster ships to %s",
			   chain_history_name(p.inventory.history).text, chain_history_name(own).text));
}

/* --- its files --- */

static void on_check_problem(struct playback *p, const char *text)
{
	fail_check(p->arg, xstrdup(text));
}

static void on_check_note(void *arg, const char *text)
{
	json_t *notes = ((struct target_check *)arg)->notes;
	const char *last = json_string_value(json_array_get(notes, json_array_size(notes) - 1));

	if (last == NULL || strcmp(last, text) != 0)
		add_check_line(notes, NULL, xstrdup(text));
}

static void on_check_span(void *arg, const struct chain_span *span)
{
	struct target_check *c = arg;

	c->from = span->from;
	c->to = span->to;
}

static void sample_deltas(struct target_check *c, const struct chain_files *deltas)
{
	for (size_t i = 0; i < deltas->count; i++) {
		struct chain_file *samples = (struct chain_file *)c->samples.data;
		const size_t count = c->samples.size / sizeof(*samples);
		size_t k = 0;

		while (k < count && samples[k].keys != deltas->list[i].keys)
			k++;
		if (k < count)
			samples[k] = deltas->list[i];
		else
			buf_append(&c->samples, bytes_of(&deltas->list[i], sizeof(*samples)));
	}
}

static enum err list_for_check(void *arg, uint64_t index, uint64_t known, struct chain_files *out)
{
	struct target_check *c = arg;
	const enum err e = wide_list_deltas(arg, index, known, out);
	struct chain chain = { 0 };

	chain_follow(out, c->bases.list[c->bases.count - 1].end, (struct backup_goal){ 0 }, &chain);
	sample_deltas(c, &chain.deltas);
	free(chain.deltas.list);
	return e;
}

static void check_file_names(struct target_check *c)
{
	struct playback *p = &c->reading.playback;
	struct verification v = { p, .promise = c->claim.promise, .reads_joints = true,
		.list_deltas = list_for_check, .on_span = on_check_span, .on_note = on_check_note, .arg = c };
	enum err e;

	if (option_given(OPT_SINCE))
		v.since = reading_goal(&c->reading, "--since", option_text(OPT_SINCE));
	p->on_remark = on_check_problem;
	output_live("listing the files");
	if ((e = verification_run(&v)) == ERR_NOT_FOUND)
		fail_check(c, xstrdup(reading_why(&c->reading)));
	else
		reading_require(&c->reading, e);
	c->heartbeat = v.heartbeat;
	if (playback_caveat(p) != NULL)
		warn_in_check(c, xstrdup(playback_caveat(p)));
	if (v.promise.revision == 0)
		warn_in_check(c,
		    xstrdup(
			"did not check how far back the backup should reach, because no node reported it"));
}

/* Only an admin learns the interval from the cluster. The period of a heartbeat is at least as long. */
static void allow_for_unknown_interval(struct target_check *c)
{
	const struct heartbeat h = c->heartbeat;

	c->deadline = instant_add(c->deadline,
	    span_ms((int64_t)(h.period_ms != 0 ? MIN(h.period_ms, INTERVAL_MS_MAX) : INTERVAL_MS_MAX)));
}

/* Changes of principals, quotas and leases make no revision. */
static bool has_claim_arrived(const struct target_check *c)
{
	return c->to.revision >= c->revision && c->to.index >= c->index;
}

static void await_claimed_revision(struct target_check *c)
{
	const struct inventory *v = &c->reading.playback.inventory;
	struct chain chain = { 0 };
	uint64_t revision;

	if (c->claim.interval_ms == 0)
		allow_for_unknown_interval(c);
	/* The long list may have used up the time, so the last look comes after the deadline. */
	for (bool may_wait = true; !has_claim_arrived(c) && may_wait; c->to = chain.end) {
		may_wait = pause_check(c, "waiting for the cluster's revision to arrive");
		reading_require(&c->reading, inventory_chain(v, c->to, (struct backup_goal){ 0 }, &chain));
		sample_deltas(c, &chain.deltas);
	}
	free(chain.deltas.list);
	if (!has_claim_arrived(c))
		fail_check(c, xasprintf("%sthe cluster's revision %" PRIu64
					" has not arrived: the target ends at %s; the shipping node is "
					"failing, or writing elsewhere; run holdfastctl doctor",
				  c->to.revision < c->revision ? "" : "a change after ", c->revision,
				  chain_describe_point(c->to).text));
	else if (c->to.revision > c->revision && c->to.revision > (revision = claim_ask_revision()))
		fail_check(c, xasprintf("the target has %s, but the cluster has only revision %" PRIu64
					": these files are from another copy of its disks",
				  chain_describe_point(c->to).text, revision));
}

/* Only the heartbeat shows that an idle cluster still ships here. Our clock may be wrong, so one that seems overdue gets time to change. */
static void await_overdue_heartbeat(struct target_check *c)
{
	const struct heartbeat *h = &c->heartbeat;
	const bool is_off = c->claim.target != NULL && c->claim.heartbeat_ms == 0;
	const bool is_certain = c->claim.heartbeat_ms != 0 && h->period_ms <= INTERVAL_MS_MAX;
	struct heartbeat next;

	if (is_off || !heartbeat_counts(h, c->to) ||
	    clock_wall_ms() <= h->written_ms + OVERDUE_PERIODS * h->period_ms)
		return;
	c->deadline =
	    instant_add(c->deadline, span_ms(OVERDUE_PERIODS * (int64_t)MIN(h->period_ms, INTERVAL_MS_MAX)));
	for (bool may_wait = true; may_wait;) {
		may_wait = pause_check(c, "waiting for the next heartbeat");
		/* After an error it is zeros, and the wait goes on. */
		(void)heartbeat_read(&c->reading.playback.inventory, &next);
		if (next.complete.index != 0 &&
		    (next.sequence != h->sequence || next.written_ms != h->written_ms))
			return;
	}
	(is_certain ? fail_check : warn_in_check)(
	    c, xasprintf("the heartbeat is overdue: the last one was at %s; the shipping node may be "
			 "failing, or writing elsewhere; run holdfastctl doctor",
		   chain_describe_time(h->written_ms).text));
}

/* The first whole frame names the cluster and the revision. */
static enum err stop_behind_head(struct playback *p, struct kv *kv)
{
	(void)kv;
	return p->bytes > 0 ? ERR_BUSY : ERR_OK;
}

/* False: it has failed the check. */
static bool read_start_of_file(struct target_check *c, const struct chain_file *f)
{
	const struct backup_point before = { .index = f->end.index - f->entries };
	struct playback *p = &c->reading.playback;
	struct buf stamps = { 0 };
	enum err e;

	p->on_progress = stop_behind_head;
	p->bytes = 0;
	e = f->entries == 0 ? playback_base(p, f, NULL) : playback_scan(p, f, before, &stamps);
	buf_free(&stamps);
	if (e == ERR_OK || e == ERR_BUSY) {
		if (f->is_encrypted || c->key == NULL)
			c->key = f->is_encrypted ? "fits" : "not needed";
		if (!f->is_encrypted && p->identities.count > 0)
			warn_in_check(c,
			    xasprintf("a key was given, but %s is not encrypted; set [backup] recipients",
				f->entries == 0 ? "the newest full backup" : "a recent incremental backup"));
	} else if (p->lacks_key && p->identities.count == 0) {
		c->key = "not tried";
	} else {
		fail_check(c, xstrdup(reading_why(&c->reading)));
		c->status = e == ERR_PERMISSION ? EXIT_DENIED : e == ERR_IO ? EXIT_FAILED : EXIT_DAMAGED;
		c->key = NULL;
	}
	return c->key != NULL;
}

static void read_newest_files(struct target_check *c)
{
	const struct chain_file *samples = (const struct chain_file *)c->samples.data;
	bool is_good = read_start_of_file(c, &c->bases.list[c->bases.count - 1]);

	for (size_t i = 0; is_good && i < c->samples.size / sizeof(*samples); i++)
		is_good = read_start_of_file(c, &samples[i]);
}

/* --- the command --- */

static void print_check(const struct target_check *c)
{
	const struct backup_history h = c->reading.playback.inventory.history;

	for (size_t i = 0; i < json_array_size(c->notes); i++)
		puts(json_string_value(json_array_get(c->notes, i)));
	if (c->status != EXIT_OK)
		return;
	printf("the backup has the cluster's revision %" PRIu64
	       " in the history %s, and reaches back to %s\n",
	    c->revision, chain_history_name(h).text, chain_describe_point(c->from).text);
	if (strcmp(c->key, "not tried") == 0)
		puts("it is encrypted; to test the key too, pass it with --identity");
	else
		puts(strcmp(c->key, "fits") == 0 ? "the key opens its newest files" : "it is not encrypted");
}

static void print_check_as_json(const struct target_check *c)
{
	const struct backup_history h = c->reading.playback.inventory.history;
	const bool has_span = c->to.index != 0;
	json_t *all = json_pack("{sbsosIso*so*so*ss*sOsOsO}", "healthy", c->status == EXIT_OK, "cluster",
	    json_sprintf("%016" PRIx64, c->claim.history.cluster), "revision", (json_int_t)c->revision,
	    "history", h.timeline != 0 ? json_string(chain_history_name(h).text) : NULL, "from",
	    has_span ? reading_json_of_point(c->from) : NULL, "to",
	    has_span ? reading_json_of_point(c->to) : NULL, "key", c->key, "problems", c->problems,
	    "warnings", c->warnings, "notes", c->notes);

	doc_print(stdout, all);
	json_decref(all);
}

static void run_target_check(struct target_check *c)
{
	bool is_found;

	/* A first base is on the target some time before the node that ships knows it. */
	while ((!(is_found = look_for_claimed_history(c)) || c->claim.owes_promise) &&
	       pause_check(c, "waiting for the cluster's first full backup"))
		claim_ask(&c->claim);
	tell_of_other_histories(c);
	if (c->claim.doubters.size > 0)
		warn_in_check(c, xasprintf("the nodes do not all see the same target: the one seen by %s "
					   "lacks the shipping node's heartbeat",
				     buf_text(&c->claim.doubters)));
	if (c->claim.dissenters.size > 0)
		warn_in_check(c,
		    xasprintf("the nodes do not all have the same [backup] recipients: if %s takes "
			      "over shipping, your key may not open the new files; use the same on all nodes",
			buf_text(&c->claim.dissenters)));
	if (!is_found) {
		fail_check(c,
		    xasprintf("the target has no full backup of the generation that the cluster %016" PRIx64
			      " ships; check its full path, and run holdfastctl doctor",
			c->claim.history.cluster));
		return;
	}
	if (c->survey.count > 1)
		check_choice_of_restore(c);
	check_file_names(c);
	if (c->to.index != 0)
		await_claimed_revision(c);
	read_newest_files(c);
	if (c->status == EXIT_OK)
		await_overdue_heartbeat(c);
}

int check_target(const char *url)
{
	struct target_check c = { .revision = claim_ask_revision(),
		.problems = json_array(),
		.warnings = json_array(),
		.notes = json_array() };

	claim_ask(&c.claim);
	c.index = c.claim.index;
	if (!c.claim.has_target)
		quit(EXIT_DAMAGED,
		    "the cluster has no continuous backup: no node that answers has a [backup] target");
	if (url == NULL && c.claim.target == NULL)
		quit(EXIT_USAGE, "specify the target, because only an admin can ask the cluster for it");
	reading_open(&c.reading, url != NULL ? url : c.claim.target);
	c.named = c.reading.playback.inventory.history;
	c.deadline = instant_add(instant_add(clock_now(), option_span(OPT_TIMEOUT)),
	    span_ms((int64_t)(AWAITED_INTERVALS * c.claim.interval_ms)));
	run_target_check(&c);
	output_live("");
	(option_wants_json() ? print_check_as_json : print_check)(&c);
	reading_close(&c.reading);
	claim_free(&c.claim);
	free(c.survey.list);
	free(c.bases.list);
	buf_free(&c.samples);
	json_decref(c.problems);
	json_decref(c.warnings);
	json_decref(c.notes);
	return c.status;
}
