#define _GNU_SOURCE /* pthread_cond_clockwait */
#include "worker/backup/target/credential_source.h"

#include <stdlib.h>
#include <sys/param.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/conf/target_url.h"
#include "common/net/web_client.h"
#include "common/os/thread.h"
#include "worker/backup/target/credential_fetch.h"

#define FETCH_MS 20000
#define HURRIED_WAIT_MS 1000
#define WAIT_STEP_MS 100
/* Keys are renewed after half of their life, but not earlier than this before its end. */
#define RENEW_AHEAD_MS ((int64_t)15 * 60 * 1000)
#define LIFE_MS_MAX ((uint64_t)365 * 24 * 3600 * 1000)
/* Between fetches that fail. It doubles. */
#define PAUSE_MS_LEAST 500
#define PAUSE_MS_MOST 30000
/* How long a refusal of S3 counts as a failure. A node that does not ship may never ask again. */
#define REFUSAL_MS ((int64_t)10 * 60 * 1000)

struct credential_source {
	pthread_t thread;
	/* It guards all that follows. */
	pthread_mutex_t lock;
	pthread_cond_t changed;
	struct metrics *metrics;
	bool is_closing;

	/* A copy of the file, and what it says. NULL: it is not usable. */
	struct conf_file file;
	struct s3_profile *wanted;

	/* The result of the last fetch that has succeeded; or NULL. */
	struct s3_profile *current;
	struct instant expires;
	/* In the future if S3 has refused these keys, and there were no others. */
	struct instant refused_until;
	/* The result of the last fetch, or of the file if that is not usable. */
	enum err failure;
	struct buf why;

	/* The thread's attempt, if is_fetching. */
	struct credential_fetch fetch;
	bool is_fetching;
	struct instant due;
	/* In a row. */
	unsigned failures;
};

static void await_credential_change(struct credential_source *s, int64_t ms)
{
	struct timespec end;

	clock_gettime(CLOCK_MONOTONIC, &end);
	ms += end.tv_nsec / 1000000 + 1;
	end = (struct timespec){ end.tv_sec + ms / 1000, ms % 1000 * 1000000 };
	pthread_cond_clockwait(&s->changed, &s->lock, CLOCK_MONOTONIC, &end);
}

static void show_credential_state(struct credential_source *s)
{
	if (s->metrics != NULL)
		metric_set(s->metrics->backup_credentials_failing,
		    s->failure != ERR_OK || s->file.problem.size > 0 ||
			!instant_passed(s->refused_until, clock_now()));
}

/* --- the thread --- */

static bool is_same_setting(const char *a, const char *b)
{
	return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

/* Takes only the keys, and only if they are for the same server. Nobody may have gained the right to change the file. */
static void reread_static_keys(struct s3_profile *p, const char *path, uint32_t former_writer)
{
	struct buf content = { 0 }, why = { 0 };
	struct s3_profile *found = NULL;
	uint32_t writer;

	if (credential_read_file(path, &content, &writer) && content.size > 0 &&
	    (writer == former_writer || writer == 0 || writer == geteuid()))
		found = s3_profile_read(buf_bytes(&content), &why);
	if (found != NULL && found->key_id != NULL && is_same_setting(found->endpoint, p->endpoint))
		s3_profile_set_keys(p, found->key_id, found->secret, found->token);
	s3_profile_free(found);
	credential_wipe(&content);
	buf_free(&why);
}

static enum err check_ca_bundle(struct credential_fetch *f)
{
	const struct s3_profile *p = f->profile;
	struct stat st;

	if (p->ca_bundle == NULL || (p->endpoint != NULL && strncasecmp(p->endpoint, "http:", 5) == 0))
		return ERR_OK;
	if (access(p->ca_bundle, R_OK) == -1 || stat(p->ca_bundle, &st) == -1)
		return credential_fail(f, "cannot read the ca_bundle %s: %m", p->ca_bundle);
	return st.st_size > 0 ? ERR_OK : credential_fail(f, "the ca_bundle %s is empty", p->ca_bundle);
}

/* Runs without the lock. `path` is that of a file whose keys were refused, or empty. */
static enum err fetch_keys(struct credential_fetch *f, const char *path, uint32_t writer)
{
	const enum err e = check_ca_bundle(f);

	if (e != ERR_OK)
		return e;
	if (f->profile->token_file != NULL)
		return credential_sts_ask(f);
	if (f->profile->process != NULL)
		return credential_process_run(f, writer);
	reread_static_keys(f->profile, path, writer);
	return ERR_OK;
}

/* The wall clock is read once, so a later step of it does not delay the renewal. */
static enum err take_fetched_keys(struct credential_source *s)
{
	struct credential_fetch *f = &s->fetch;
	const uint64_t now_ms = clock_wall_ms();
	const int64_t life_ms = (int64_t)MIN(f->expires_ms - now_ms, LIFE_MS_MAX);

	if (f->expires_ms != 0 && f->expires_ms <= now_ms)
		return credential_fail(f, "the new keys have already expired; check the clock");
	s3_profile_free(s->current);
	s->current = f->profile;
	f->profile = NULL;
	s->expires = s->due = INSTANT_NEVER;
	if (f->expires_ms != 0) {
		s->expires = instant_add(clock_now(), span_ms(life_ms));
		s->due = instant_add(clock_now(), span_ms(MAX(life_ms / 2, life_ms - RENEW_AHEAD_MS)));
	}
	return ERR_OK;
}

static void note_fetch_result(struct credential_source *s, enum err e)
{
	const bool is_news =
	    e == ERR_OK ? s->failures > 0
			: s->failures == 0 || !bytes_equal(buf_bytes(&s->why), buf_bytes(&s->fetch.why));

	if (s->metrics != NULL && is_news && e == ERR_OK)
		log_info("the continuous backup has its credentials again");
	else if (s->metrics != NULL && is_news)
		log_warnx(
		    "the continuous backup cannot get credentials reason=\"%s\"", buf_text(&s->fetch.why));
	if (e != ERR_OK)
		s->due = instant_add(
		    clock_now(), span_ms(MIN(PAUSE_MS_LEAST << MIN(s->failures, 8), PAUSE_MS_MOST)));
	s->failures = e == ERR_OK ? 0 : s->failures + 1;
	s->failure = e;
	buf_clear(&s->why);
	buf_move(&s->why, &s->fetch.why);
}

static void renew_keys(struct credential_source *s)
{
	struct credential_fetch *f = &s->fetch;
	const bool rereads = s->current != NULL && s->wanted->key_id != NULL;
	char *path = xstrdup(rereads ? s->file.path : "");
	const uint32_t writer = s->file.writer;
	enum err e;

	*f = (struct credential_fetch){ .profile = s3_profile_copy(rereads ? s->current : s->wanted),
		.deadline = instant_add(clock_now(), span_ms(FETCH_MS)) };
	s->is_fetching = true;
	thread_must(pthread_mutex_unlock(&s->lock));
	e = fetch_keys(f, path, writer);
	thread_must(pthread_mutex_lock(&s->lock));
	s->is_fetching = false;
	if (!f->is_cancelled)
		note_fetch_result(s, e == ERR_OK ? take_fetched_keys(s) : e);
	thread_must(pthread_cond_broadcast(&s->changed));
	s3_profile_free(f->profile);
	buf_free(&f->why);
	free(path);
}

static void *run_credential_source(void *arg)
{
	struct credential_source *s = arg;

	thread_must(pthread_mutex_lock(&s->lock));
	while (!s->is_closing) {
		show_credential_state(s);
		if (instant_passed(s->due, clock_now()))
			renew_keys(s);
		else
			await_credential_change(
			    s, MIN(span_to_ms(instant_between(clock_now(), s->due)), PAUSE_MS_MOST));
	}
	thread_must(pthread_mutex_unlock(&s->lock));
	return NULL;
}

/* --- the file --- */

static bool is_file_awaited(const struct conf_file *file)
{
	return file->content.size == 0 && file->problem.size > 0;
}

static void take_credential_file(struct credential_source *s, const struct conf_file *file)
{
	s->fetch.is_cancelled = true;
	s3_profile_free(s->wanted);
	s3_profile_free(s->current);
	s->wanted = s->current = NULL;
	credential_wipe(&s->file.content);
	buf_append(&s->file.content, buf_bytes(&file->content));
	s->file.writer = file->writer;
	buf_clear(&s->why);
	/* The variables must not stand in for a file that is missing, because that may name another server. */
	if (is_file_awaited(file))
		buf_append(&s->why, buf_bytes(&file->problem));
	else
		s->wanted = s3_profile_read(buf_bytes(&file->content), &s->why);
	s->failure = s->wanted != NULL ? ERR_OK : ERR_IO;
	s->failures = 0;
	s->refused_until = clock_now();
	s->due = s->wanted != NULL ? clock_now() : INSTANT_NEVER;
}

void credential_source_load(struct credential_source *s, const struct conf_file *file)
{
	if (s == NULL)
		return;
	thread_must(pthread_mutex_lock(&s->lock));
	if (s->wanted == NULL || is_file_awaited(file) || file->writer != s->file.writer ||
	    !bytes_equal(buf_bytes(&file->content), buf_bytes(&s->file.content)))
		take_credential_file(s, file);
	else if (s->failure != ERR_OK)
		s->due = clock_now();
	free(s->file.path);
	s->file.path = xstrdup(file->path);
	buf_clear(&s->file.problem);
	buf_append(&s->file.problem, buf_bytes(&file->problem));
	show_credential_state(s);
	thread_must(pthread_cond_broadcast(&s->changed));
	thread_must(pthread_mutex_unlock(&s->lock));
}

struct credential_source *credential_source_new(const char *url, const struct conf_file *file)
{
	struct credential_source *s;

	if (!target_url_is_s3(url))
		return NULL;
	web_client_init();
	s = xcalloc(1, sizeof(*s));
	thread_must(pthread_mutex_init(&s->lock, NULL));
	thread_must(pthread_cond_init(&s->changed, NULL));
	credential_source_load(s, file);
	s->thread = thread_start("credentials", run_credential_source, s);
	return s;
}

void credential_source_report(struct credential_source *s, struct metrics *m)
{
	if (s == NULL)
		return;
	thread_must(pthread_mutex_lock(&s->lock));
	s->metrics = m;
	/* So the next failure is logged, even if it is not the first. */
	s->failures = 0;
	show_credential_state(s);
	thread_must(pthread_mutex_unlock(&s->lock));
}

void credential_source_free(struct credential_source *s)
{
	if (s == NULL)
		return;
	thread_must(pthread_mutex_lock(&s->lock));
	s->is_closing = true;
	s->fetch.is_cancelled = true;
	thread_must(pthread_cond_broadcast(&s->changed));
	thread_must(pthread_mutex_unlock(&s->lock));
	thread_must(pthread_join(s->thread, NULL));
	s3_profile_free(s->wanted);
	s3_profile_free(s->current);
	credential_wipe(&s->file.content);
	buf_free(&s->file.problem);
	buf_free(&s->why);
	free(s->file.path);
	free(s);
}

/* --- requests --- */

static bool has_current_keys(const struct credential_source *s)
{
	return s->current != NULL && !instant_passed(s->expires, clock_now());
}

static bool has_other_keys(const struct credential_source *s, const struct s3_profile *than)
{
	return has_current_keys(s) && (than == NULL || !is_same_setting(s->current->key_id, than->key_id) ||
					  !is_same_setting(s->current->secret, than->secret) ||
					  !is_same_setting(s->current->token, than->token));
}

/* Waits for other keys than these, which may be NULL, as long as a fetch is due or under way. */
static bool await_other_keys(struct credential_source *s, struct target *t, const struct s3_profile *than)
{
	const struct instant began = clock_now();

	while (!has_other_keys(s, than) && (s->is_fetching || instant_passed(s->due, clock_now())) &&
	       span_to_ms(instant_between(began, clock_now())) <
		   (t->is_hurried ? HURRIED_WAIT_MS : 2 * FETCH_MS)) {
		thread_must(pthread_cond_broadcast(&s->changed));
		await_credential_change(s, WAIT_STEP_MS);
		t->progress++;
	}
	return has_other_keys(s, than);
}

enum err credential_source_get(struct credential_source *s, struct target *t, struct s3_profile **profile)
{
	enum err e = ERR_OK;

	thread_must(pthread_mutex_lock(&s->lock));
	if (await_other_keys(s, t, NULL)) {
		s3_profile_free(*profile);
		*profile = s3_profile_copy(s->current);
	} else {
		e = target_fail(t, s->failure != ERR_OK ? s->failure : ERR_IO, "the credentials for S3: %s",
		    s->failure != ERR_OK ? buf_text(&s->why) : "they have not arrived yet");
	}
	thread_must(pthread_mutex_unlock(&s->lock));
	return e;
}

bool credential_source_replace(
    struct credential_source *s, struct target *t, const struct s3_profile *refused)
{
	bool has_others;

	thread_must(pthread_mutex_lock(&s->lock));
	/* After a failure the next fetch is due already. */
	if (s->failure == ERR_OK && !has_other_keys(s, refused))
		s->due = clock_now();
	if (!(has_others = await_other_keys(s, t, refused)))
		s->refused_until = instant_add(clock_now(), span_ms(REFUSAL_MS));
	show_credential_state(s);
	thread_must(pthread_mutex_unlock(&s->lock));
	return has_others;
}

void credential_source_confirm(struct credential_source *s)
{
	thread_must(pthread_mutex_lock(&s->lock));
	s->refused_until = clock_now();
	show_credential_state(s);
	thread_must(pthread_mutex_unlock(&s->lock));
}
