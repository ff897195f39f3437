#include "worker/consensus/peers/crl_watch.h"

#include "common/os/lane_thread.h"
#include "common/report/log.h"
#include "common/tls/crl.h"

#define CRL_POLL_MS 1000

static bool is_same_crl_file(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && a->st_size == b->st_size && a->st_ctim.tv_sec == b->st_ctim.tv_sec &&
	       a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

static void read_crl(void *arg, struct jobs *jobs)
{
	struct crl_watch *w = arg;

	(void)jobs;
	crl_free(crl_read(w->path, &w->problem));
}

static void poll_crl_later(struct crl_watch *w)
{
	loop_timer_set(w->timer, instant_add(loop_now(w->loop), span_ms(CRL_POLL_MS)));
}

static void report_crl(void *arg, struct job *job)
{
	struct crl_watch *w = arg;

	(void)job;
	if (w->problem.size == 0)
		w->changed(w->arg);
	else
		log_errorx("[peer] tls_crl cannot be used, so new connections with other nodes fail: %s",
		    buf_text(&w->problem));
	buf_clear(&w->problem);
	poll_crl_later(w);
}

/* A missing file has zeros. */
static struct stat look_at_crl(const struct crl_watch *w)
{
	struct stat st;

	return stat(w->path, &st) == 0 ? st : (struct stat){ 0 };
}

static void poll_crl(void *arg)
{
	struct crl_watch *w = arg;
	const struct stat before = w->seen;

	w->seen = look_at_crl(w);
	if (is_same_crl_file(&before, &w->seen))
		poll_crl_later(w);
	else
		lane_submit(w->lane, &w->reading);
}

void crl_watch_start(
    struct crl_watch *w, struct loop *l, const char *path, void (*changed)(void *arg), void *arg)
{
	if (path[0] == '\0')
		return;
	*w = (struct crl_watch){ l, loop_timer_new(l, poll_crl, w), xstrdup(path), .changed = changed,
		.arg = arg };
	w->lane = lane_thread_new(l, "crl", (struct lane_work){ read_crl, report_crl, w });
	w->seen = look_at_crl(w);
	poll_crl_later(w);
}
