#include "worker/peer/tcp_options.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "common/report/log.h"

/* The kernel ends a connection if sent data stays unacknowledged for this long. Keep-alives detect a dead connection
 * that is idle. */
#define SILENCE_MS 4000
#define KEEPALIVE_IDLE_S 2
#define KEEPALIVE_EVERY_S 1
#define KEEPALIVE_COUNT 3

/* The unsent bytes that the kernel accepts. An urgent frame cannot overtake them, so they are few. */
#define NOTSENT_BYTES (64 * 1024)

static void set_option(int fd, int level, int name, int value)
{
	/* The connection works without these options, only less well. */
	if (setsockopt(fd, level, name, &value, sizeof(value)) == -1)
		log_debug("cannot set option %d.%d of a peer's socket", level, name);
}

void tcp_options_set(int fd)
{
	set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
	set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
	set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S);
	set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_EVERY_S);
	set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_COUNT);
	set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, SILENCE_MS);
	set_option(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, NOTSENT_BYTES);
}
