#include "daemon/promote.h"

#include <err.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/ipc/promotion.h"
#include "common/text/escape.h"

#define WAIT_MS 10000
#define WAITS_MOST 60

static void await_promotion_reply(int fd)
{
	for (unsigned waits = 1; poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, WAIT_MS) == 0;
	     waits++) {
		if (waits == WAITS_MOST)
			errx(EX_TEMPFAIL,
			    "the standby has not answered for ten minutes; its log says what it does");
		warnx("the standby still reads the target, or waits for it to stay quiet");
	}
}

int promote_standby(const char *data, bool forces)
{
	const int fd = promotion_open(data, false);
	uint8_t reply[PROMOTION_REPLY_BYTES_MAX];
	struct buf text = { 0 };
	ssize_t size;

	if (fd == -1 && (errno == ENOENT || errno == ECONNREFUSED))
		errx(EX_UNAVAILABLE,
		    "no standby runs in %s: name its data directory, unless it is a cluster already", data);
	if (fd == -1)
		err(errno == EACCES ? EX_NOPERM : EX_UNAVAILABLE, "cannot reach the standby in %s", data);
	send(fd, &(uint8_t){ forces }, 1, MSG_NOSIGNAL);
	await_promotion_reply(fd);
	if ((size = recv(fd, reply, sizeof(reply), 0)) < 1)
		errx(EX_UNAVAILABLE,
		    "the standby has ended without an answer; its log says whether it is a cluster now");
	close(fd);
	escape_text(&text, bytes_of(reply + 1, (size_t)size - 1), "");
	if (reply[0] == EX_OK)
		puts(buf_text(&text));
	else
		warnx("the standby was not promoted: %s", buf_text(&text));
	buf_free(&text);
	return reply[0];
}
