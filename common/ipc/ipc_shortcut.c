#include <dirent.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sysexits.h>

#include <nng/nng.h>

#include "common/ipc/ipc_shortcut.h"
#include "common/report/log.h"

/* The versions of NNG in Debian 12 and of Debian 13, whose 1.10.1 calls itself 1.10.0. docs/decisions/0047 says how to test another one. */
static const char *const tested_versions[] = { "1.5.2", "1.10.0" };

/* So a page of a list leaves in one call, and wakes no thread of NNG. The kernel doubles it, up to twice net.core.wmem_max. */
#define ANSWERS_BUFFER_BYTES (1280 * 1024)

struct ipc_shortcut {
	nng_stream *stream;
	nng_aio *aio; /* has no callback */
	struct loop_io *readable;
};

bool ipc_shortcut_is_tested(const char *version)
{
	for (size_t i = 0; i < countof(tested_versions); i++)
		if (strcmp(version, tested_versions[i]) == 0)
			return true;
	return false;
}

/* Each process has its own number for the descriptor of a directory. */
static const char *skip_descriptor(const char *path)
{
	return strncmp(path, IPC_BY_DESCRIPTOR, strlen(IPC_BY_DESCRIPTOR)) == 0 ? strrchr(path, '/') : path;
}

static bool is_connection_of(int fd, const char *path, bool accepted)
{
	struct sockaddr_un own = { 0 }, far = { 0 };
	socklen_t own_size = sizeof(own), far_size = sizeof(far);

	return getpeername(fd, (struct sockaddr *)&far, &far_size) == 0 && far.sun_family == AF_UNIX &&
	       getsockname(fd, (struct sockaddr *)&own, &own_size) == 0 &&
	       strcmp(skip_descriptor(accepted ? own.sun_path : far.sun_path), skip_descriptor(path)) == 0;
}

/* NNG does not tell which socket a stream has. Returns -1 unless exactly one fits. */
static int find_stream_socket(const char *path, bool accepted)
{
	DIR *descriptors = opendir("/proc/self/fd");
	const struct dirent *entry;
	int found = -1, count = 0;
	bool has_shut = false;

	if (descriptors == NULL) {
		log_warn("a connection between workers cannot use the fast path: cannot read /proc/self/fd");
		return -1;
	}
	while ((entry = readdir(descriptors)) != NULL) {
		int fd = (int)strtol(entry->d_name, NULL, 10);

		if (entry->d_name[0] == '.' || !is_connection_of(fd, path, accepted))
			continue;
		/* NNG closes the socket of an earlier connection later, but has shut it down. poll() always reports that. */
		if (poll(&(struct pollfd){ .fd = fd }, 1, 0) != 0) {
			has_shut = true;
		} else {
			found = fd;
			count++;
		}
	}
	closedir(descriptors);
	if (count == 1)
		return found;
	/* If the only fitting sockets are shut, the peer has gone already, and no connection goes on. */
	if (count > 1 || !has_shut)
		log_info("a connection between workers cannot use the fast path: its socket was not found "
			 "candidates=%d",
		    count);
	return -1;
}

struct ipc_shortcut *ipc_shortcut_open(struct loop *l, struct nng_stream *stream, const char *path,
    bool accepted, void (*on_readable)(void *arg), void *arg)
{
	int fd = find_stream_socket(path, accepted), error;
	struct ipc_shortcut *s;

	if (fd == -1)
		return NULL;
	if (accepted)
		setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){ ANSWERS_BUFFER_BYTES }, sizeof(int));
	s = xcalloc(1, sizeof(*s));
	s->stream = stream;
	if ((error = nng_aio_alloc(&s->aio, NULL, NULL)) != 0)
		fatalx(EX_OSERR, "cannot set up NNG: %s", nng_strerror(error));
	s->readable = loop_io_new(l, fd, on_readable, NULL, arg);
	return s;
}

void ipc_shortcut_close(struct ipc_shortcut *s)
{
	if (s == NULL)
		return;
	loop_io_free(s->readable);
	nng_aio_free(s->aio);
	free(s);
}

static int try_at_once(
    struct ipc_shortcut *s, void (*operation)(nng_stream *, nng_aio *), nng_iov memory, size_t *moved)
{
	int error = nng_aio_set_iov(s->aio, 1, &memory);

	*moved = 0;
	if (error != 0)
		return error;
	operation(s->stream, s->aio);
	nng_aio_cancel(s->aio);
	nng_aio_wait(s->aio);
	*moved = nng_aio_count(s->aio);
	return nng_aio_result(s->aio);
}

int ipc_shortcut_receive(struct ipc_shortcut *s, uint8_t *into, size_t size, size_t *moved)
{
	return try_at_once(s, nng_stream_recv, (nng_iov){ into, size }, moved);
}

int ipc_shortcut_send(struct ipc_shortcut *s, struct bytes what, size_t *moved)
{
	return try_at_once(s, nng_stream_send, (nng_iov){ (void *)(uintptr_t)what.data, what.size }, moved);
}
