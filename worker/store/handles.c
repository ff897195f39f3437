#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/os/disk_doubt.h"
#include "common/os/sync_queue.h"
#include "common/report/log.h"
#include "worker/store/files.h"
#include "worker/store/handles.h"

struct environment *handles_enter(struct table *t)
{
	struct environment *s = (struct environment *)t;

	files_write_for(&s->file, &s->faults);
	files_take_time(s->has_log ? -1 : s->pages);
	return s;
}

uint32_t handles_commit_flags(const struct environment *s)
{
	return s->faults.syncs != NULL && !sync_queue_is_empty(s->faults.syncs) ? DB_TXN_NOSYNC : 0;
}

/* The write of the log would run them too. But Berkeley DB holds the log's lock there, for which the next put would wait. */
int handles_flush_log(struct environment *s)
{
	int error = files_finish_syncs(&s->faults);

	return error != 0 ? error : s->env->log_flush(s->env, NULL);
}

/* Berkeley DB names the damaged page only in the text of its error messages. The first message is the most specific. */
static void on_error(const DB_ENV *env, const char *prefix, const char *text)
{
	struct environment *s = env->app_private;
	const char *at = strstr(text, "page ");

	(void)prefix;
	if (s->faults.full)
		return;
	/* Its panic only repeats the error before it, and advises a recovery by hand, which would do harm. */
	if (strstr(text, "PANIC") != NULL)
		log_debug("state: %s", text);
	else
		log_errorx("state: %s", text);
	/* Berkeley DB may go on to report a page or a record that it could not read as missing or wrong. */
	if (strstr(text, strerror(EIO)) != NULL)
		disk_set_doubt(true);
	if (s->complaint != NULL)
		return;
	s->complaint = xstrdup(text);
	if (strstr(text, "metadata page") != NULL)
		s->bad_page = 0;
	else if (at == NULL || sscanf(at, "page %" SCNu64, &s->bad_page) != 1)
		s->bad_page = NO_PAGE;
}

static void on_db_event(DB_ENV *env, uint32_t event, void *info)
{
	if (event == DB_EVENT_PANIC)
		((struct environment *)env->app_private)->panic = *(int *)info;
}

int handles_watch(struct environment *s)
{
	s->env->set_errcall(s->env, on_error);
	s->env->app_private = s;
	return s->env->set_event_notify(s->env, on_db_event);
}

void handles_forget_complaint(struct environment *s)
{
	free(s->complaint);
	s->complaint = NULL;
	s->bad_page = NO_PAGE;
}

/* Names file and offset, so that an operator can find the place. */
static void tell_damage(const struct environment *s, const char *reason)
{
	if (s->bad_page == NO_PAGE)
		log_errorx("the state is damaged file=%s reason=\"%s\"", s->home, reason);
	else
		log_errorx("the state is damaged file=%s/" STATE_FILE " offset=%" PRIu64
			   " reason=\"page %" PRIu64 ": %s\"",
		    s->home, s->bad_page * PAGE_BYTES, s->bad_page, reason);
}

/* After a panic every call returns DB_RUNRECOVERY, so use the error that caused the panic. A failing disk is ERR_IO,
 * not damage. */
static enum err error_of(const struct environment *s, int error)
{
	if (error == DB_RUNRECOVERY && s->panic > 0)
		error = s->panic;
	switch (error) {
	case DB_RUNRECOVERY:
	case DB_CHKSUM_FAIL:
	case DB_LOG_VERIFY_BAD:
	case DB_VERIFY_BAD:
	case DB_PAGE_NOTFOUND:
	case EINVAL:
	case ENOENT:
		return ERR_DAMAGED;
	case DB_VERSION_MISMATCH:
	case DB_OLD_VERSION:
		return ERR_VERSION;
	default:
		return error > 0 ? err_from_errno(error) : ERR_IO;
	}
}

enum err handles_fail(const struct environment *s, const char *doing, int error)
{
	enum err e = s->faults.full ? ERR_NO_SPACE : error_of(s, error);

	if (s->faults.full) {
		log_errorx("new or temporary state: cannot %s: no space", doing);
		return e;
	}
	log_errorx("state: cannot %s: %s", doing, db_strerror(error));
	if (e == ERR_DAMAGED && s->home != NULL)
		tell_damage(s, s->complaint == NULL ? db_strerror(error) : s->complaint);
	return e;
}
