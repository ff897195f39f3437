#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sysexits.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "common/net/addr.h"
#include "common/report/log.h"
#include "daemon/listen.h"

/* Keep-alive finds clients whose machine has gone, or that have closed both directions while they wait for an answer,
 * within one or two minutes. Before something is sent, these can't be told from half-closed connections. */
#define KEEPALIVE_IDLE_S 15
#define KEEPALIVE_EVERY_S 15
#define KEEPALIVE_COUNT 4

static void set_socket_option(int fd, int level, int name, int value)
{
	if (setsockopt(fd, level, name, &value, sizeof(value)) == -1)
		fatal(EX_OSERR, "cannot set option %d of a listening socket", name);
}

static void try_socket_option(int fd, int level, int name, int value)
{
	if (setsockopt(fd, level, name, &value, sizeof(value)) == -1)
		log_debug("cannot set option %d.%d of a listening socket", level, name);
}

/* Accepted connections inherit these options from the listening socket. They work without them, only less well. */
static void set_for_connections(int fd)
{
	try_socket_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
	try_socket_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
	try_socket_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S);
	try_socket_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_EVERY_S);
	try_socket_option(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_COUNT);
}

/* Returns -1 and sets errno on errors, also if this machine has no such addresses. */
static int open_socket(const struct address *a)
{
	int fd = socket(a->storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd == -1)
		return -1;
	set_socket_option(
	    fd, SOL_SOCKET, SO_REUSEADDR, 1); /* connections of a predecessor may still be in TIME_WAIT */
	set_for_connections(fd);
	if (a->storage.ss_family == AF_INET6)
		set_socket_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
	return fd;
}

static int bind_socket(int fd, const struct address *a)
{
	return bind(fd, (const struct sockaddr *)&a->storage, a->size);
}

static int close_listeners(const int *fds, size_t count)
{
	int error = errno;

	while (count > 0)
		close(fds[--count]);
	return error;
}

static bool is_unix_listener(int fd)
{
	return sd_is_socket(fd, AF_UNIX, SOCK_STREAM, 1) > 0;
}

static bool is_listed_with_tls(int unix_socket, struct bytes list)
{
	bool is_listed = false;

	for (struct endpoint e; !is_listed && endpoint_next(&list, &e);) {
		SCOPED_TEXT path = bytes_dup_text(e.bare);

		is_listed = e.has_tls && sd_is_socket_unix(unix_socket, SOCK_STREAM, 1, path, 0) > 0;
	}
	return is_listed;
}

bool listen_needs_tls(int fd, const char *listeners)
{
	struct address own = { .size = sizeof(own.storage) };
	struct bytes list = bytes_text(listeners);
	char text[ADDRESS_TEXT_BYTES];
	bool plain = false;
	struct endpoint e;
	struct addr a;

	if (endpoint_count(listeners, true) == 0)
		return false;
	if (is_unix_listener(fd))
		return is_listed_with_tls(fd, list);
	if (getsockname(fd, (struct sockaddr *)&own.storage, &own.size) == -1 ||
	    !addr_parse(bytes_text(address_text(&own.storage, own.size, text)), &a))
		return true;
	while (endpoint_next(&list, &e)) {
		if (e.kind == ENDPOINT_TLS && addr_overlap(&e.addr, &a))
			return true;
		plain |= e.kind == ENDPOINT_PLAIN && addr_includes(&e.addr, &a);
	}
	return !plain;
}

size_t listen_take_over(int fds[LISTEN_MAX], uint64_t *consul)
{
	char **names = NULL;
	/* Two calls, because names that do not fit the sockets are no reason to refuse those. */
	int named = sd_listen_fds_with_names(0, &names), count = sd_listen_fds(1);

	*consul = 0;
	if (count < 0 || count > LISTEN_MAX)
		fatalx(EX_CONFIG, "cannot use the sockets passed by systemd: the limit is %d", LISTEN_MAX);
	for (int i = 0; i < count; i++) {
		int fd = SD_LISTEN_FDS_START + i, flags = fcntl(fd, F_GETFL);

		if (sd_is_socket_inet(fd, AF_UNSPEC, SOCK_STREAM, 1, 0) > 0)
			set_for_connections(fd);
		else if (!is_unix_listener(fd))
			fatalx(EX_CONFIG,
			    "socket %d passed by systemd is not listening on a TCP port or a Unix socket", i);
		if (flags == -1 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) == -1)
			fatal(EX_OSERR, "cannot make a socket non-blocking");
		fds[i] = fd;
	}
	for (int i = 0; i < named; i++) {
		*consul |= (uint64_t)(strcmp(names[i], "consul") == 0) << i;
		free(names[i]);
	}
	free(names);
	return (size_t)count;
}

int listen_open_beside(const struct address *a, int fds[LISTEN_SOCKETS])
{
	for (size_t i = 0; i < LISTEN_SOCKETS; i++) {
		if ((fds[i] = open_socket(a)) == -1)
			return close_listeners(fds, i);
		set_socket_option(fds[i], SOL_SOCKET, SO_REUSEPORT, 1);
		if (bind_socket(fds[i], a) == -1)
			return close_listeners(fds, i + 1);
	}
	for (size_t i = 0; i < LISTEN_SOCKETS; i++)
		if (listen(fds[i], SOMAXCONN) == -1)
			return close_listeners(fds, LISTEN_SOCKETS);
	return 0;
}

/* With SO_REUSEPORT, bind() would succeed although another process of the same user has the port. So a socket without it tries first. */
int listen_open(const struct address *a, int fds[LISTEN_SOCKETS])
{
	const int probe = open_socket(a);

	if (probe == -1)
		return errno;
	if (bind_socket(probe, a) == -1)
		return close_listeners(&probe, 1);
	close(probe);
	return listen_open_beside(a, fds);
}

/* Is this a socket that a killed process has left behind? */
static bool is_abandoned(const struct sockaddr_un *a)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct stat st;
	bool abandoned = lstat(a->sun_path, &st) == 0 && S_ISSOCK(st.st_mode) &&
			 connect(fd, (const struct sockaddr *)a, sizeof(*a)) == -1 && errno == ECONNREFUSED;

	close(fd);
	return abandoned;
}

int listen_open_unix(const struct address *a, const struct user *u, int *out)
{
	struct sockaddr_un un;
	int error = 0;
	mode_t mask;

	if ((*out = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)) == -1)
		return errno;
	memcpy(&un, &a->storage, sizeof(un));
	mask = umask(0117);
	/* As the user, because the path may lead over a link that the user has made (user.h). */
	user_become(u);
	if (is_abandoned(&un))
		unlink(un.sun_path);
	if (bind(*out, (const struct sockaddr *)&un, sizeof(un)) == -1 || listen(*out, SOMAXCONN) == -1)
		error = close_listeners(out, 1);
	user_return(u);
	umask(mask);
	return error;
}

void listen_remove_unix(const char *path, const struct user *u)
{
	user_become(u);
	unlink(path);
	user_return(u);
}
