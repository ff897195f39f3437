#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/os/file.h"
#include "common/text/escape.h"
#include "daemon/reload_client.h"
#include "daemon/reload_socket.h"

/* For each of the two replies. Together they stay below the unit's TimeoutStartSec, which also limits a reload. */
#define PATIENCE_S 25

/* Returns -1 if that process does not listen. Anybody can bind an abstract name, so the listener's pid is checked. */
static int connect_to_supervisor(pid_t supervisor)
{
	const struct timeval patience = { .tv_sec = PATIENCE_S };
	struct sockaddr_un at;
	struct ucred peer;
	socklen_t size = reload_socket_address(supervisor, &at), peer_size = sizeof(peer);
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);

	if (fd == -1 || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)) == -1 ||
	    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)) == -1)
		err(EX_OSERR, "cannot create a socket");
	if (connect(fd, (struct sockaddr *)&at, size) == 0 &&
	    getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &peer_size) == 0 && peer.pid == supervisor)
		return fd;
	close(fd);
	return -1;
}

static bool is_holdfastd(pid_t pid)
{
	SCOPED_TEXT path = xasprintf("/proc/%d/comm", (int)pid);
	SCOPED_BUF name = { 0 };

	return file_read(path, 32, 0, &name, NULL) == FILE_OK && strcmp(buf_text(&name), "holdfastd\n") == 0;
}

/* The socket cannot be reached from another network namespace, and anybody may have taken its name first. */
static int reload_by_signal(pid_t supervisor)
{
	if (!is_holdfastd(supervisor)) {
		warnx(
		    "process %d is not holdfastd; a node's pid is in the file \"lock\" of its data directory",
		    (int)supervisor);
		return EX_UNAVAILABLE;
	}
	if (kill(supervisor, SIGHUP) == -1)
		err(EX_UNAVAILABLE, "cannot signal process %d", (int)supervisor);
	warnx("process %d got SIGHUP, but cannot report the outcome, perhaps because it runs in another "
	      "network namespace: see its log",
	    (int)supervisor);
	return EX_OK;
}

static int print_reload_reply(const char *text, int status)
{
	SCOPED_BUF shown = { 0 };

	escape_text(&shown, bytes_text(text), "\\");
	if (status == EX_OK)
		puts(buf_text(&shown));
	else
		warnx("%s", buf_text(&shown));
	return status;
}

static int await_reload(int fd)
{
	char packet[RELOAD_REPLY_BYTES_MAX + 1];
	bool accepted = false;
	ssize_t size;

	while ((size = recv(fd, packet, RELOAD_REPLY_BYTES_MAX, 0)) > 0 || (size == -1 && errno == EINTR)) {
		if (size == -1)
			continue;
		packet[size] = '\0';
		switch ((enum reload_reply)packet[0]) {
		case RELOAD_ACCEPTED:
			accepted = true;
			print_reload_reply(packet + 1, EX_OK);
			fflush(stdout);
			break;
		case RELOAD_DONE:
			return EX_OK;
		case RELOAD_REFUSED:
			return print_reload_reply(packet + 1, EX_CONFIG);
		case RELOAD_FAILED:
			return print_reload_reply(packet + 1, EX_UNAVAILABLE);
		}
	}
	if (size == 0 || errno != EAGAIN)
		return print_reload_reply(
		    "the node has exited, or accepts a reload only from root and its own user",
		    EX_UNAVAILABLE);
	/* A new consensus worker may replay its log for longer. */
	if (accepted)
		return print_reload_reply("not all workers are ready yet; see the node's log", EX_OK);
	return print_reload_reply("the node is not responding; it will reload when it resumes", EX_TEMPFAIL);
}

int reload_client_run(pid_t supervisor)
{
	int fd, status;

	if (kill(supervisor, 0) == -1)
		err(errno == EPERM ? EX_NOPERM : EX_UNAVAILABLE, "cannot reload process %d", (int)supervisor);
	if ((fd = connect_to_supervisor(supervisor)) == -1)
		return reload_by_signal(supervisor);
	status = await_reload(fd);
	close(fd);
	return status;
}
