#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include <nng/nng.h>
#include <nng/transport/ipc/ipc.h>

#include "common/ipc/ipc_link.h"
#include "common/ipc/ipc_shortcut.h"
#include "common/report/log.h"

#define SCHEME "ipc://"
#define SOCKET_MODE 0600
/* A dialer retries after an eighth of the time for which it has had no peer, within these bounds. So an outage takes
 * at most an eighth longer than necessary, and a long one costs few attempts. Each attempt needs a socket and work by
 * NNG's threads. */
#define REDIAL_PART 8
#define REDIAL_LEAST_MS 1
#define REDIAL_MOST_MS 50
/* The pause after other errors, such as a lack of descriptors. */
#define RETRY_MS 500

/* An operation that wakes the loop when it is done. NNG's thread sets `over`, and the loop clears it. */
struct operation {
	struct ipc_link *link;
	nng_aio *aio;
	bool under_way;
	atomic_bool over;
};

struct ipc_link {
	struct loop *loop;
	const struct ipc_link_events *events;
	void *arg;
	nng_stream_listener *listener; /* one of these two is NULL */
	nng_stream_dialer *dialer;
	nng_stream *stream; /* NULL if there is no connection */
	struct operation meet, receive, send;
	struct ipc_shortcut *shortcut; /* NULL: all bytes move by `receive` and `send` */
	uint8_t *into; /* the buffer for `receive` */
	size_t into_size;
	bool heard; /* the peer has sent something */
	bool ending; /* `receive` has failed once */
	bool broken; /* sending has failed for another reason than the peer's end */
	struct instant alone_since;
	struct loop_timer *retry;
	struct loop_wakeup *wakeup;
	int directory; /* of a socket whose path is too long for an address; else -1 */
	char url[sizeof(SCHEME) + IPC_LINK_PATH_BYTES_MAX];
};

/* --- operations --- */

/* Runs on a thread of NNG. */
static void on_operation_over(void *arg)
{
	struct operation *o = arg;

	atomic_store(&o->over, true);
	loop_wakeup_send(o->link->wakeup);
}

/* Fails only if memory, descriptors or threads are exhausted, or because of a bug here. */
static void nng_must(int error)
{
	if (error != 0)
		fatalx(EX_OSERR, "cannot set up NNG: %s%s", nng_strerror(error),
		    error == NNG_ENOMEM ? ", or no thread can be started: check the task limit, and that no "
					  "seccomp profile refuses clone3"
					: "");
}

static void init_operation(struct operation *o, struct ipc_link *k)
{
	o->link = k;
	nng_must(nng_aio_alloc(&o->aio, on_operation_over, o));
}

static nng_aio *begin_operation(struct operation *o)
{
	assert(!o->under_way);
	o->under_way = true;
	return o->aio;
}

/* Returns true once for each operation, when it is done. */
static bool end_operation(struct operation *o)
{
	if (!atomic_exchange(&o->over, false))
		return false;
	o->under_way = false;
	return true;
}

/* Waits for an operation whose stream, listener or dialer was closed. It can be used again afterwards. */
static void abandon_operation(struct operation *o)
{
	nng_aio_wait(o->aio);
	atomic_store(&o->over, false);
	o->under_way = false;
}

static void set_memory(nng_aio *aio, uint8_t *data, size_t size)
{
	nng_iov iov = { .iov_buf = data, .iov_len = size };

	nng_must(nng_aio_set_iov(aio, 1, &iov));
}

/* --- connections that begin and end --- */

static void on_retry(void *arg)
{
	struct ipc_link *k = arg;

	if (k->listener != NULL)
		nng_stream_listener_accept(k->listener, begin_operation(&k->meet));
	else
		nng_stream_dialer_dial(k->dialer, begin_operation(&k->meet));
}

static void retry_in(struct ipc_link *k, struct span s)
{
	loop_timer_set(k->retry, instant_add(loop_now(k->loop), s));
}

static void dial_again(struct ipc_link *k)
{
	int64_t ms = span_to_ms(instant_between(k->alone_since, loop_now(k->loop))) / REDIAL_PART;

	if (ms < REDIAL_LEAST_MS)
		ms = REDIAL_LEAST_MS;
	if (ms > REDIAL_MOST_MS)
		ms = REDIAL_MOST_MS;
	retry_in(k, span_ms(ms));
}

static void meet_again(struct ipc_link *k)
{
	if (k->listener != NULL)
		on_retry(k);
	else
		dial_again(k);
}

static void free_stream(struct ipc_link *k)
{
	ipc_shortcut_close(k->shortcut);
	k->shortcut = NULL;
	/* This ends the operations, so waiting for them is short. */
	nng_stream_close(k->stream);
	abandon_operation(&k->receive);
	abandon_operation(&k->send);
	nng_stream_free(k->stream);
	k->stream = NULL;
}

void ipc_link_hang_up(struct ipc_link *k)
{
	free_stream(k);
	k->events->down(k->arg);
	meet_again(k);
}

static bool is_friend(nng_stream *s)
{
	uint64_t uid;
	int error = nng_stream_get_uint64(s, NNG_OPT_IPC_PEER_UID, &uid);

	if (error == 0 && uid == geteuid())
		return true;
	if (error == 0)
		log_warnx(
		    "refused a connection from a process of another user uid=%llu", (unsigned long long)uid);
	else
		log_warnx("refused a connection from a process of an unknown user: %s", nng_strerror(error));
	return false;
}

static void on_link_readable(void *arg);

static void take_connection(struct ipc_link *k, nng_stream *s)
{
	k->stream = s;
	k->heard = k->ending = k->broken = false;
	if (!is_friend(s)) {
		free_stream(k);
		meet_again(k);
		return;
	}
	if (ipc_shortcut_is_tested(nng_version()))
		k->shortcut = ipc_shortcut_open(
		    k->loop, s, k->url + strlen(SCHEME), k->listener != NULL, on_link_readable, k);
	k->events->up(k->arg);
}

static bool is_absence(int error)
{
	return error == NNG_ECONNREFUSED || error == NNG_EAGAIN;
}

static void on_met(struct ipc_link *k)
{
	int error = nng_aio_result(k->meet.aio);

	if (error == 0) {
		take_connection(k, nng_aio_get_output(k->meet.aio, 0));
	} else if (k->dialer != NULL && is_absence(error)) {
		dial_again(k);
	} else {
		log_warnx(
		    "cannot connect to another process of this node at %s: %s", k->url, nng_strerror(error));
		retry_in(k, span_ms(RETRY_MS));
	}
}

/* --- receiving --- */

static void begin_receiving(struct ipc_link *k)
{
	if (k->shortcut != NULL)
		return;
	set_memory(k->receive.aio, k->into, k->into_size);
	nng_stream_recv(k->stream, begin_operation(&k->receive));
}

void ipc_link_receive(struct ipc_link *k, uint8_t *into, size_t size)
{
	k->into = into;
	k->into_size = size;
	begin_receiving(k);
}

static void on_link_received(struct ipc_link *k, int error, size_t size)
{
	if (error == 0) {
		k->heard = true;
		k->ending = false;
		if (!k->events->received(k->arg, size))
			ipc_link_hang_up(k);
	} else if (!k->ending) {
		/* NNG reports the end of a peer before the last data was received. Receiving once more gets that
		 * data. */
		k->ending = true;
		begin_receiving(k);
	} else {
		/* A peer that connects but sends nothing counts as absent, so the pauses keep growing. */
		if (k->heard)
			k->alone_since = loop_now(k->loop);
		ipc_link_hang_up(k);
	}
}

static void on_link_readable(void *arg)
{
	struct ipc_link *k = arg;
	size_t size;
	int error = ipc_shortcut_receive(k->shortcut, k->into, k->into_size, &size);

	if (error != NNG_ECANCELED)
		on_link_received(k, error, size);
}

/* --- sending --- */

/* Returns the number of bytes that were sent. */
static size_t sent_by(struct ipc_link *k, int error, size_t size)
{
	if (error == 0)
		return size;
	if (error != NNG_ECANCELED && error != NNG_ECLOSED && error != NNG_ECONNRESET &&
	    error != NNG_ECONNSHUT) {
		log_warnx("cannot send to another process of this node: %s", nng_strerror(error));
		k->broken = true;
		loop_wakeup_send(k->wakeup);
	}
	return 0;
}

size_t ipc_link_send(struct ipc_link *k, struct bytes what)
{
	size_t size;
	int error;

	assert(!k->send.under_way);
	if (k->shortcut == NULL)
		return 0;
	error = ipc_shortcut_send(k->shortcut, what, &size);
	return sent_by(k, error, size);
}

void ipc_link_send_rest(struct ipc_link *k, struct bytes what)
{
	set_memory(k->send.aio, (uint8_t *)(uintptr_t)what.data, what.size);
	nng_stream_send(k->stream, begin_operation(&k->send));
}

static void on_link_sent(struct ipc_link *k)
{
	size_t size = sent_by(k, nng_aio_result(k->send.aio), nng_aio_count(k->send.aio));

	if (size > 0)
		k->events->sent(k->arg, size);
}

/* --- the loop --- */

static void on_woken(void *arg)
{
	struct ipc_link *k = arg;

	if (end_operation(&k->meet))
		on_met(k);
	if (end_operation(&k->send))
		on_link_sent(k);
	/* Last, because it may end the connection. */
	if (end_operation(&k->receive))
		on_link_received(k, nng_aio_result(k->receive.aio), nng_aio_count(k->receive.aio));
	if (k->stream != NULL && k->broken)
		ipc_link_hang_up(k);
}

/* --- opening and closing --- */

/* A long path leads through a descriptor of its directory. */
static enum err set_link_url(struct ipc_link *k, const char *path)
{
	const char *name = strrchr(path, '/');
	int size = snprintf(k->url, sizeof(k->url), SCHEME "%s", path);

	if ((size_t)size >= sizeof(k->url) && name != NULL) {
		char *directory = xasprintf("%.*s/", (int)(name - path), path);
		const enum err e = (k->directory = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) == -1
				       ? err_from_errno(errno)
				       : ERR_OK;

		free(directory);
		if (e != ERR_OK)
			return e;
		size = snprintf(k->url, sizeof(k->url), SCHEME IPC_BY_DESCRIPTOR "%d%s", k->directory, name);
	}
	return (size_t)size < sizeof(k->url) ? ERR_OK : ERR_TOO_LARGE;
}

static struct ipc_link *new_link(struct loop *l, const struct ipc_link_events *events, void *arg)
{
	struct ipc_link *k = xcalloc(1, sizeof(*k));

	k->loop = l;
	k->events = events;
	k->arg = arg;
	k->directory = -1;
	k->wakeup = loop_wakeup_new(l, on_woken, k);
	k->retry = loop_timer_new(l, on_retry, k);
	k->alone_since = loop_now(l);
	return k;
}

/* NNG starts its threads when it is first used. They inherit the signal mask, and must not take the loop's signals. */
static void start_nng(struct ipc_link *k)
{
	sigset_t all, before;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	init_operation(&k->meet, k);
	init_operation(&k->receive, k);
	init_operation(&k->send, k);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}

void ipc_link_close(struct ipc_link *k)
{
	if (k == NULL)
		return;
	if (k->listener != NULL)
		nng_stream_listener_close(k->listener);
	if (k->dialer != NULL)
		nng_stream_dialer_close(k->dialer);
	nng_aio_wait(k->meet.aio);
	/* A connection may have been made that the loop has not taken yet. */
	if (k->meet.under_way && nng_aio_result(k->meet.aio) == 0)
		k->stream = nng_aio_get_output(k->meet.aio, 0);
	if (k->stream != NULL)
		free_stream(k);
	nng_stream_listener_free(k->listener);
	nng_stream_dialer_free(k->dialer);
	nng_aio_free(k->meet.aio);
	nng_aio_free(k->receive.aio);
	nng_aio_free(k->send.aio);
	loop_wakeup_free(k->wakeup);
	loop_timer_free(k->retry);
	if (k->directory != -1)
		close(k->directory);
	free(k);
}

static enum err err_from_nng(int error, const char *url)
{
	if (error == 0)
		return ERR_OK;
	log_warnx("cannot use the socket %s: %s", url, nng_strerror(error));
	if (error & NNG_ESYSERR)
		return err_from_errno(error & ~NNG_ESYSERR);
	return error == NNG_EADDRINUSE ? ERR_IN_USE : error == NNG_EPERM ? ERR_PERMISSION : ERR_IO;
}

/* Once for a process that listens, which is once for a node. */
static void log_nng_version(void)
{
	static bool logged;

	if (!logged)
		log_info("the workers communicate through NNG, %s version=%s",
		    ipc_shortcut_is_tested(nng_version()) ? "using the fast path for tested versions"
							  : "using only its documented interface",
		    nng_version());
	logged = true;
}

static enum err start_listening(struct ipc_link *k, const char *path)
{
	struct stat st;
	int error;

	/* NNG removes any file at its path that doesn't answer. */
	if (lstat(path, &st) == 0 && !S_ISSOCK(st.st_mode)) {
		log_warnx("cannot create the socket %s: another file has that name", path);
		return ERR_EXISTS;
	}
	log_nng_version();
	nng_must(nng_stream_listener_alloc(&k->listener, k->url));
	nng_must(nng_stream_listener_set_int(k->listener, NNG_OPT_IPC_PERMISSIONS, SOCKET_MODE));
	if ((error = nng_stream_listener_listen(k->listener)) == 0)
		meet_again(k);
	return err_from_nng(error, k->url);
}

static enum err start_dialing(struct ipc_link *k, const char *path)
{
	(void)path;
	nng_must(nng_stream_dialer_alloc(&k->dialer, k->url));
	retry_in(k, span_ms(0));
	return ERR_OK;
}

static enum err open_link(struct ipc_link **out, struct loop *l, const char *path,
    enum err (*start)(struct ipc_link *k, const char *path), const struct ipc_link_events *events, void *arg)
{
	struct ipc_link *k;
	enum err e;

	*out = NULL;
	k = new_link(l, events, arg);
	start_nng(k);
	if ((e = set_link_url(k, path)) == ERR_OK && (e = start(k, path)) == ERR_OK)
		*out = k;
	else
		ipc_link_close(k);
	return e;
}

enum err ipc_link_listen(
    struct ipc_link **out, struct loop *l, const char *path, const struct ipc_link_events *events, void *arg)
{
	return open_link(out, l, path, start_listening, events, arg);
}

enum err ipc_link_dial(
    struct ipc_link **out, struct loop *l, const char *path, const struct ipc_link_events *events, void *arg)
{
	return open_link(out, l, path, start_dialing, events, arg);
}
