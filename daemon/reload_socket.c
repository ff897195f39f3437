#define _GNU_SOURCE
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/report/log.h"
#include "common/mem.h"
#include "daemon/reload_socket.h"

/* Clients that wait for the workers. Further ones stay in the socket's queue. */
#define WAITING_MAX 16

struct reload_socket {
	int listener;
	struct loop_io *io;
	void (*on_request)(void *arg);
	void *arg;
	int clients[WAITING_MAX];
	size_t count;
	bool asking; /* the last client has had no reply yet */
};

/* Containers may share their network, and so the abstract sockets, while each has a process 1. */
socklen_t reload_socket_address(pid_t supervisor, struct sockaddr_un *out)
{
	struct stat pids;
	int size;

	if (stat("/proc/self/ns/pid", &pids) == -1)
		pids.st_ino = 0;
	*out = (struct sockaddr_un){ .sun_family = AF_UNIX };
	size = snprintf(out->sun_path + 1, sizeof(out->sun_path) - 1, "holdfastd/%" PRIu64 "/%d/reload",
	    (uint64_t)pids.st_ino, (int)supervisor);
	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)size);
}

/* A client that has gone misses nothing that the log lacks, so errors are ignored. */
static void send_reload_reply(int fd, enum reload_reply reply, const char *text)
{
	char packet[RELOAD_REPLY_BYTES_MAX];

	snprintf(packet, sizeof(packet), "%c%s", (char)reply, text);
	(void)send(fd, packet, strlen(packet), MSG_NOSIGNAL | MSG_DONTWAIT);
}

static void dismiss_reload_clients(
    struct reload_socket *s, size_t keep, enum reload_reply reply, const char *text)
{
	for (; s->count > keep; s->count--) {
		send_reload_reply(s->clients[s->count - 1], reply, text);
		close(s->clients[s->count - 1]);
		loop_io_read(s->io, true);
	}
}

void reload_socket_reply(struct reload_socket *s, enum reload_reply reply, const char *text)
{
	if (reply == RELOAD_DONE || reply == RELOAD_FAILED)
		dismiss_reload_clients(s, 0, reply, text);
	else if (s->asking && reply == RELOAD_REFUSED)
		dismiss_reload_clients(s, s->count - 1, reply, text);
	else if (s->asking)
		send_reload_reply(s->clients[s->count - 1], reply, text);
	s->asking = false;
}

static bool may_ask_for_reload(int fd)
{
	struct ucred peer;
	socklen_t size = sizeof(peer);

	return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
	       (peer.uid == 0 || peer.uid == geteuid());
}

static void on_reload_client(void *arg)
{
	struct reload_socket *s = arg;
	int fd = accept4(s->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

	if (fd == -1)
		return;
	if (!may_ask_for_reload(fd)) {
		close(fd);
		return;
	}
	s->clients[s->count++] = fd;
	loop_io_read(s->io, s->count < WAITING_MAX);
	s->asking = true;
	s->on_request(s->arg);
}

struct reload_socket *reload_socket_open(struct loop *l, void (*on_request)(void *arg), void *arg)
{
	struct reload_socket *s = xmalloc(sizeof(*s));
	struct sockaddr_un at;
	socklen_t size = reload_socket_address(getpid(), &at);
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	*s = (struct reload_socket){ .listener = fd, .on_request = on_request, .arg = arg };
	if (fd == -1 || bind(fd, (struct sockaddr *)&at, size) == -1 || listen(fd, SOMAXCONN) == -1)
		log_warn("holdfastd --reload will not be able to report the outcome of a reload: cannot "
			 "listen on @%s",
		    at.sun_path + 1);
	else
		s->io = loop_io_new(l, fd, on_reload_client, NULL, s);
	return s;
}

void reload_socket_close(struct reload_socket *s)
{
	dismiss_reload_clients(s, 0, RELOAD_FAILED, "the node has stopped");
	loop_io_free(s->io);
	if (s->listener != -1)
		close(s->listener);
	free(s);
}
