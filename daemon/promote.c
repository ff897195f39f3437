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
			errx(EX_TEMPFAIL, "the standby has not responded for ten minutes; see its log for "
					  "what it is doing");
		warnx("the standby is still reading the backup target, or waiting for uploads to it to stop");
	}
}

/* Replaces *text by that of the next reply, and returns its first byte. */
static int read_promotion_reply(int fd, struct buf *text)
{
	uint8_t reply[PROMOTION_REPLY_BYTES_MAX];
	ssize_t size;

	await_promotion_reply(fd);
	if ((size = recv(fd, reply, sizeof(reply), 0)) < 1)
		errx(EX_UNAVAILABLE,
		    "the standby exited without responding; see its log for whether it was promoted");
	buf_clear(text);
	escape_text(text, bytes_of(reply + 1, (size_t)size - 1), "");
	return reply[0];
}

int promote_standby(const char *data, bool forces)
{
	const int fd = promotion_open(data, false);
	const uint8_t request[] = { forces, 1 };
	SCOPED_BUF text = { 0 };
	int status;

	if (fd == -1 && (errno == ENOENT || errno == ECONNREFUSED))
		errx(EX_UNAVAILABLE,
		    "no standby is running in %s: specify its data directory, unless it has already been "
		    "promoted",
		    data);
	if (fd == -1)
		err(errno == EACCES ? EX_NOPERM : EX_UNAVAILABLE, "cannot reach the standby in %s", data);
	send(fd, request, sizeof(request), MSG_NOSIGNAL);
	while ((status = read_promotion_reply(fd, &text)) == PROMOTION_NEWS)
		warnx("%s", buf_text(&text));
	close(fd);
	if (status == EX_OK)
		puts(buf_text(&text));
	else
		warnx("the standby was not promoted: %s", buf_text(&text));
	return status;
}
