#include "worker/offline/target_input.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <sysexits.h>

#include "worker/backup/target/open.h"

#define PROGRESS_MS 2000

static void warn_of_foreign_file(void *arg, const char *name)
{
	struct target_input *in = arg;

	if (log_limit_allows(&in->foreign_lines, clock_now(), LOG_LIMIT_REFUSALS))
		log_warnx("ignoring a file on the target that does not belong to this backup: %s", name);
}

static void log_input_progress(struct target_input *in, const struct kv *kv)
{
	const struct playback *p = &in->playback;

	if (span_to_ms(instant_between(in->told, clock_now())) < PROGRESS_MS)
		return;
	in->told = clock_now();
	if (kv == NULL)
		log_info("%s bytes=%" PRIu64,
		    p->is_scanning ? "searching for the requested time" : "loading a full backup", p->bytes);
	else
		log_info("applying entries revision=%" PRIu64 " of %s%" PRIu64, kv_meta(kv)->revision,
		    p->goal.time_ms != 0 ? "at most " : "",
		    p->goal.revision != 0 ? p->goal.revision : in->plan.chain.end.revision);
}

static enum err on_target_input_progress(struct playback *p, struct kv *kv)
{
	log_input_progress(p->arg, kv);
	return ERR_OK;
}

static void on_target_input_remark(struct playback *p, const char *text)
{
	(void)p;
	log_warnx("%s", text);
}

void target_input_open(struct target_input *in, const struct conf *c, const char *url)
{
	const struct conf_file *identity = &c->backup_identity_file;
	struct inventory v = { .on_foreign = warn_of_foreign_file, .arg = in };
	char *root = restore_split_url(url, &v.history);
	struct credential_source *credentials = credential_source_new(root, &c->backup_credentials_file);
	struct buf why = { 0 };

	if ((v.target = target_open(root, credentials, 0, &why)) == NULL)
		fatalx(EX_CONFIG, "%s", buf_text(&why));
	*in = (struct target_input){ .playback = { .inventory = v,
					 .on_progress = on_target_input_progress,
					 .on_remark = on_target_input_remark,
					 .arg = in },
		.credentials = credentials,
		.told = clock_now() };
	if (identity->content.size > 0 &&
	    !age_parse_identities(buf_bytes(&identity->content), &in->playback.identities, &why))
		fatalx(EX_CONFIG, "%s: %s", identity->path, buf_text(&why));
	buf_free(&why);
	free(root);
}

void target_input_close(struct target_input *in)
{
	target_close(in->playback.inventory.target);
	credential_source_free(in->credentials);
	restore_plan_free(&in->plan);
}

const char *target_input_why(const struct target_input *in)
{
	return buf_text(&in->playback.inventory.target->why);
}

int target_input_status(enum err e)
{
	if (e == ERR_DAMAGED || e == ERR_VERSION || e == ERR_NOT_FOUND)
		return EX_DATAERR;
	return e == ERR_PERMISSION ? EX_NOPERM : e == ERR_CONFLICT ? EX_USAGE : EX_UNAVAILABLE;
}

static void wait_for_target_input(struct playback *p, unsigned ms)
{
	struct target_input *in = p->arg;

	if (!in->has_waited)
		log_info("waiting for the cluster's next heartbeat, to confirm that the target has all "
			 "writes up to that time");
	in->has_waited = true;
	poll(NULL, 0, (int)ms);
}

enum err target_input_plan(struct target_input *in)
{
	in->playback.now_ms = clock_wall_ms();
	in->playback.wait = wait_for_target_input;
	return restore_plan_make(&in->plan, &in->playback);
}

enum err target_input_load(struct target_input *in, struct table *t, struct image_head *head)
{
	const struct kv_meta *m = &in->meta;
	const enum err e = restore_plan_run(&in->plan, &in->playback, t, &in->meta);

	in->has_failed = e != ERR_OK;
	*head = (struct image_head){ m->applied_term, m->applied_index, m->time_ms, m->tokens,
		in->playback.inventory.history.cluster, m->hash, m->level, m->revision };
	return e;
}

bool target_input_fall_back(struct target_input *in)
{
	bool goes_on;

	if (!in->has_failed)
		return false;
	goes_on = restore_plan_fall_back(&in->plan, &in->playback);
	(goes_on ? log_warnx : log_errorx)("%s", target_input_why(in));
	in->has_failed = !goes_on;
	return goes_on;
}

/* The state is restored already, so a failure here is only a warning. */
static void report_input_history(const struct inventory *v)
{
	struct buf text = { 0 };
	struct heartbeat beat;
	struct surveyed own;
	struct survey all;

	if (heartbeat_read(v, &beat) == ERR_OK)
		heartbeat_describe(&beat, clock_wall_ms(), &text);
	else
		buf_append_text(&text, "whose heartbeat cannot be read");
	printf("it is from the history %s, %s\n", chain_history_name(v->history).text, buf_text(&text));
	if (survey_take(v->target, (struct backup_history){ 0 }, &all) != ERR_OK)
		log_warnx("cannot look for newer generations on the target: %s", buf_text(&v->target->why));
	own = survey_find(&all, v->history);
	for (const struct surveyed *x = all.list; x < all.list + all.count; x++) {
		buf_clear(&text);
		if (!backup_history_equal(x->history, v->history) && survey_compare(x, &own, &text))
			log_warnx("%s; its writes are not restored", buf_text(&text));
		buf_clear(&text);
		if (survey_tell_overlap(&own, x, "", &text))
			log_warnx("%s", buf_text(&text));
	}
	free(all.list);
	buf_free(&text);
}

void target_input_report(const struct target_input *in)
{
	const struct kv_hash hash = kv_state_hash(&in->meta);

	if (playback_caveat(&in->playback) != NULL)
		log_warnx("%s", playback_caveat(&in->playback));
	printf("that is the state at time=%s index=%" PRIu64 " hash=%016" PRIx64 "%016" PRIx64 "\n",
	    chain_describe_time(in->playback.reached.time_ms).text, in->meta.applied_index, hash.high,
	    hash.low);
	report_input_history(&in->playback.inventory);
}
