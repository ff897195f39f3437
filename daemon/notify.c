#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <systemd/sd-daemon.h>
#include <time.h>
#include <unistd.h>

#include "common/buf.h"
#include "daemon/notify.h"

/*
 * sd_notify(3) blocks if systemd doesn't read, so the datagrams are sent here. If there is no space for one, the last
 * state ("READY=1") and the last status are kept and sent later. Newer ones replace them, because systemd needs only
 * the latest.
 */
static char *state, *status; /* unsent lines; NULL: none */
static struct instant quiet_until;

static bool put_address(struct sockaddr_un *to, socklen_t *size)
{
	const char *path = getenv("NOTIFY_SOCKET");
	size_t length = path == NULL ? 0 : strlen(path);

	if (length < 2 || length >= sizeof(to->sun_path) || (path[0] != '/' && path[0] != '@'))
		return false;
	*to = (struct sockaddr_un){ .sun_family = AF_UNIX };
	memcpy(to->sun_path, path, length);
	if (path[0] == '@')
		to->sun_path[0] = '\0'; /* an abstract address */
	*size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length);
	return true;
}

/* Returns false if it should be repeated later. */
static bool send_notification(struct bytes text)
{
	struct sockaddr_un to;
	socklen_t size;
	bool sent;
	int fd;

	if (!put_address(&to, &size))
		return true;
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd == -1)
		return false;
	sent = sendto(fd, text.data, text.size, MSG_NOSIGNAL, (struct sockaddr *)&to, size) != -1 ||
	       (errno != EAGAIN && errno != ENOBUFS && errno != ENOMEM);
	close(fd);
	return sent;
}

static void replace(char **kept, char *line)
{
	free(*kept);
	*kept = line;
}

void notify_keep_quiet(struct span s)
{
	quiet_until = instant_add(clock_now(), s);
}

static bool is_quiet(void)
{
	if (state != NULL)
		quiet_until = (struct instant){ 0 };
	return !instant_passed(quiet_until, clock_now());
}

void notify_flush(void)
{
	SCOPED_BUF text = { 0 };

	if (is_quiet())
		return;
	if (state != NULL)
		buf_append_text(&text, state);
	if (status != NULL)
		buf_append_text(&text, status);
	if (text.size > 0 && send_notification(buf_bytes(&text))) {
		replace(&state, NULL);
		replace(&status, NULL);
	}
}

void notify_ready(const char *line)
{
	replace(&state, xstrdup("READY=1\n"));
	notify_status(line);
}

void notify_status(const char *line)
{
	replace(&status, xasprintf("STATUS=%s\n", line));
	notify_flush();
}

void notify_reloading(void)
{
	struct timespec ts;

	/* systemd needs the time of this clock to match the message with its reload. */
	clock_gettime(CLOCK_MONOTONIC, &ts);
	replace(&state, xasprintf("RELOADING=1\nMONOTONIC_USEC=%" PRIu64 "\n",
			    (uint64_t)ts.tv_sec * 1000000 + (uint64_t)ts.tv_nsec / 1000));
	notify_status("reloading the configuration");
}

void notify_stopping(const char *line)
{
	replace(&state, xstrdup("STOPPING=1\n"));
	notify_status(line);
}

/* These messages are repeated anyway, so an unsent one isn't kept. */
static void say_once(const char *line)
{
	notify_flush();
	if (state == NULL)
		send_notification(bytes_text(line));
}

void notify_extend(struct span s)
{
	SCOPED_TEXT line = xasprintf("EXTEND_TIMEOUT_USEC=%" PRIi64, s.ns / 1000);

	if (!is_quiet())
		say_once(line);
}

bool notify_watchdog(struct span *every)
{
	uint64_t us;

	if (sd_watchdog_enabled(0, &us) <= 0)
		return false;
	*every = span_us((int64_t)us);
	return true;
}

void notify_alive(void)
{
	say_once("WATCHDOG=1");
}
