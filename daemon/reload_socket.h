#ifndef DAEMON_RELOAD_SOCKET_H
#define DAEMON_RELOAD_SOCKET_H

#include <sys/socket.h>
#include <sys/un.h>

#include "common/os/loop.h"

/*
 * Where `holdfastd --reload PID` asks a supervisor for a reload, and learns the outcome (docs/decisions/0048). It is an
 * abstract Unix socket that is named after the supervisor's pid. Connecting is the request. Only root and the
 * supervisor's own user are heard, who could also send it a signal.
 *
 * Each reply is one packet: an enum reload_reply, then a text for people.
 */
enum reload_reply {
	RELOAD_ACCEPTED = 'a', /* one of the others follows */
	RELOAD_DONE = 'd', /* all workers are ready */
	RELOAD_REFUSED = 'r', /* nothing has changed */
	RELOAD_FAILED = 'f', /* the node stops */
};

#define RELOAD_REPLY_BYTES_MAX 4096

socklen_t reload_socket_address(pid_t supervisor, struct sockaddr_un *out);

struct reload_socket;

/* Calls on_request() for each client. That must call reload_socket_reply() with RELOAD_ACCEPTED or RELOAD_REFUSED, unless
 * it ends all with RELOAD_FAILED. If the socket cannot be opened, that is logged, and no client comes. */
struct reload_socket *reload_socket_open(struct loop *l, void (*on_request)(void *arg), void *arg);
void reload_socket_close(struct reload_socket *s);

/* RELOAD_ACCEPTED and RELOAD_REFUSED go to the client of the current request, if there is one. The other two go to all
 * clients that wait. Never blocks. */
void reload_socket_reply(struct reload_socket *s, enum reload_reply reply, const char *text);

#endif
