#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "common/report/metric.h"

/* A pipe takes up to this many bytes as a whole or not at all. */
#define LINE_MAX_BYTES PIPE_BUF
/* A process waits for a terminal this many milliseconds in each period. */
#define TERMINAL_PAUSES 100
#define TERMINAL_PERIOD_S 10

static char process_name[32];
static _Atomic enum log_level most_level = LOG_LEVEL_INFO;
static _Atomic bool as_json;
static int fatal_status; /* in place of any other; 0: none */
static bool (*journal_sink)(const struct log_entry *e);

static _Atomic uint64_t lost; /* lost lines that were not reported yet */
static struct log_tail *_Atomic copies; /* NULL: none are made */
static _Atomic bool is_cut; /* the last line was written only in part */
static struct metric_counter *_Atomic lost_total; /* NULL: they are not counted */

static const struct {
	const char *word, *priority; /* syslog(3) priorities, as sd-daemon(3) reads them */
} levels[] = {
	[LOG_LEVEL_ERROR] = { "error", "<3>" },
	[LOG_LEVEL_WARN] = { "warning", "<4>" },
	[LOG_LEVEL_INFO] = { "info", "<6>" },
	[LOG_LEVEL_DEBUG] = { "debug", "<7>" },
};

void log_open(const char *process)
{
	snprintf(process_name, sizeof(process_name), "%s", process);
}

void log_set_level(enum log_level most)
{
	most_level = most;
}

void log_set_json(bool on)
{
	as_json = on;
}

void log_set_fatal_status(int status)
{
	fatal_status = status;
}

/* Is stderr the journal? $JOURNAL_STREAM alone doesn't tell: a user's shell passes it on to programs that write to a
 * terminal. So it is compared with stderr. */
static bool is_journal(void)
{
	const char *stream = getenv("JOURNAL_STREAM");
	unsigned long long device, inode;
	struct stat s;

	return stream != NULL && sscanf(stream, "%llu:%llu", &device, &inode) == 2 &&
	       fstat(STDERR_FILENO, &s) == 0 && s.st_dev == device && s.st_ino == inode;
}

static size_t put_time(char line[LOG_TIME_BYTES], bool as_etcd)
{
	struct timespec now;
	struct tm tm;
	size_t size;
	long minutes;

	clock_gettime(CLOCK_REALTIME, &now);
	localtime_r(&now.tv_sec, &tm);
	minutes = tm.tm_gmtoff / 60;
	size = strftime(line, LOG_TIME_BYTES, "%Y-%m-%dT%H:%M:%S", &tm);
	size += (size_t)snprintf(line + size, LOG_TIME_BYTES - size, ".%0*ld", as_etcd ? 6 : 3,
	    now.tv_nsec / (as_etcd ? 1000 : 1000000));
	if (as_etcd && minutes == 0)
		return size + (size_t)snprintf(line + size, LOG_TIME_BYTES - size, "Z");
	return size + (size_t)snprintf(line + size, LOG_TIME_BYTES - size, "%c%02ld%s%02ld",
			  minutes < 0 ? '-' : '+', labs(minutes) / 60, as_etcd ? "" : ":",
			  labs(minutes) % 60);
}

size_t log_put_time(char line[LOG_TIME_BYTES])
{
	return put_time(line, false);
}

static size_t put_line_head(char *line, size_t room, enum log_level level, bool journal)
{
	size_t size =
	    journal ? (size_t)snprintf(line, room, "%s", levels[level].priority) : log_put_time(line);

	if (!journal)
		line[size++] = ' ';
	return size + (size_t)snprintf(line + size, room - size,
			  "%s[%d] %s: ", process_name[0] ? process_name : "holdfast", (int)getpid(),
			  levels[level].word);
}

static size_t put_printable(char *line, size_t at, const char *text)
{
	for (; *text != '\0' && at + 5 < LINE_MAX_BYTES; text++) {
		unsigned char c = (unsigned char)*text;

		if (c >= 0x20 && c < 0x7f)
			line[at++] = (char)c;
		else
			at += (size_t)snprintf(line + at, 5, "\\x%02x", c);
	}
	return at;
}

/* Replaces the line, after its leading line feed, by JSON with its text from `head` on. Returns the new size. `cause` may be NULL. */
static size_t rewrite_as_json(
    char *line, size_t head, size_t size, enum log_level level, bool is_damage, const char *cause)
{
	const char *word = level == LOG_LEVEL_WARN ? "warn" : levels[level].word;
	char text[LINE_MAX_BYTES], now[LOG_TIME_BYTES], tail[128] = "\"}";
	size_t at = 1, tail_size;

	if (cause != NULL)
		snprintf(tail, sizeof(tail), "\",\"error\":\"%.100s\"}", cause);
	tail_size = strlen(tail);
	memcpy(text, line + head, size - head);
	put_time(now, true);
	at += (size_t)snprintf(line + at, LINE_MAX_BYTES - at,
	    "{\"level\":\"%s\",\"ts\":\"%s\",\"logger\":\"holdfast "
	    "%s\",\"caller\":\"holdfast/%s\",\"msg\":\"",
	    is_damage ? "fatal" : word, now, process_name, process_name);
	for (size_t i = 0; i < size - head && at + tail_size + 3 < LINE_MAX_BYTES; i++) {
		if (text[i] == '"' || text[i] == '\\')
			line[at++] = '\\';
		line[at++] = text[i];
	}
	memcpy(line + at, tail, tail_size);
	return at + tail_size;
}

/* --- writing without waiting --- */

static bool stderr_has_room(void)
{
	struct pollfd p = { .fd = STDERR_FILENO, .events = POLLOUT };

	return poll(&p, 1, 0) == 1;
}

/* Returns -1 if nothing can be written now. Only this call is non-blocking, not the socket, which may be shared with
 * other processes (the journal's is one). */
static ssize_t write_some(const char *text, size_t size)
{
	ssize_t written;

	do {
		written = send(STDERR_FILENO, text, size, MSG_DONTWAIT | MSG_NOSIGNAL);
		if (written == -1 && errno == ENOTSOCK && stderr_has_room())
			written = write(STDERR_FILENO, text, size);
	} while (written == -1 && errno == EINTR);
	return written;
}

/* A terminal also refuses text while another process writes to it. Only a success renews the pauses, so one that has stopped is
 * waited for once. */
static ssize_t write_in_turn(const char *text, size_t size)
{
	static _Atomic unsigned pauses;
	static _Atomic time_t period;
	struct timespec now;
	ssize_t written;

	while ((written = write_some(text, size)) == -1) {
		if (pauses >= TERMINAL_PAUSES || !isatty(STDERR_FILENO))
			return -1;
		pauses++;
		nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
	}
	clock_gettime(CLOCK_MONOTONIC, &now);
	if (atomic_exchange(&period, now.tv_sec / TERMINAL_PERIOD_S) != now.tv_sec / TERMINAL_PERIOD_S)
		pauses = 0;
	return written;
}

/* The text begins with a line feed, which is written only if the line before is incomplete. Returns false if the text
 * was lost. */
static bool write_text(const char *text, size_t size)
{
	size_t skipped = atomic_load(&is_cut) ? 0 : 1;
	ssize_t written = write_in_turn(text + skipped, size - skipped);

	if (written > 0)
		atomic_store(&is_cut, (size_t)written < size - skipped);
	return written == (ssize_t)(size - skipped);
}

bool log_pass_line(const char *text, size_t size)
{
	char line[LINE_MAX_BYTES] = "\n";

	assert(size < sizeof(line));
	memcpy(line + 1, text, size);
	return write_text(line, size + 1);
}

static void lose_lines(uint64_t lines)
{
	struct metric_counter *total = atomic_load(&lost_total);

	atomic_fetch_add(&lost, lines);
	if (total != NULL)
		atomic_fetch_add(&total->value, lines);
}

/* Reports lost lines. Returns false if there is still no space. */
static bool tell_lost(void)
{
	uint64_t lines = atomic_exchange(&lost, 0);
	char line[LINE_MAX_BYTES] = "\n";
	size_t head, size;

	if (lines == 0)
		return true;
	size = head = 1 + put_line_head(line + 1, sizeof(line) - 1, LOG_LEVEL_WARN, is_journal());
	size += (size_t)snprintf(line + size, sizeof(line) - size,
	    "log lines were lost, because the reader of this log was too slow lost=%" PRIu64, lines);
	if (as_json && !is_journal())
		size = rewrite_as_json(line, head, size, LOG_LEVEL_WARN, false, NULL);
	line[size++] = '\n';
	if (write_text(line, size))
		return true;
	atomic_fetch_add(&lost, lines);
	return false;
}

void log_own_stderr(void)
{
	struct stat s;
	int fd;

	if (fstat(STDERR_FILENO, &s) == -1 || (!S_ISFIFO(s.st_mode) && !S_ISCHR(s.st_mode)))
		return;
	/* Opened again, the file has flags of its own, which the shell doesn't share. */
	fd = open("/proc/self/fd/2", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	if (fd != -1) {
		dup2(fd, STDERR_FILENO);
		close(fd);
	} else if (S_ISFIFO(s.st_mode)) {
		/* The pipe belongs to another user, so it can't be reopened. It is shared at most with a wrapper of
		 * this program. */
		fcntl(STDERR_FILENO, F_SETFL, fcntl(STDERR_FILENO, F_GETFL) | O_NONBLOCK);
	}
}

void log_count_lost(struct metric_counter *total)
{
	atomic_store(&lost_total, total);
	atomic_fetch_add(&total->value, atomic_load(&lost));
}

void log_tell_lost(void)
{
	tell_lost();
}

void log_offer_to(bool (*sink)(const struct log_entry *e))
{
	journal_sink = is_journal() ? sink : NULL;
}

/* Errors stay on stderr. They are often a process's last words, and journald cannot tell the unit of a datagram whose
 * sender has ended. */
static bool offer_line(enum log_level level, const char *line, const char *text)
{
	const char *priority = levels[level].priority;

	return journal_sink != NULL && level != LOG_LEVEL_ERROR &&
	       journal_sink(&(struct log_entry){ priority[1], process_name, line + strlen(priority), text });
}

void log_copy_to(struct log_tail *tail)
{
	copies = tail;
}

static void copy_to_tail(enum log_level level, const char *text, size_t size)
{
	struct log_tail *tail = copies;
	char line[2 * LINE_MAX_BYTES];
	size_t head;
	uint64_t at;

	if (tail == NULL)
		return;
	head = put_line_head(line, sizeof(line), level, false);
	memcpy(line + head, text, size);
	size += head;
	line[size++] = '\n';
	at = atomic_fetch_add(&tail->end, size);
	for (size_t i = 0; i < size; i++)
		atomic_store_explicit(
		    &tail->text[(at + i) % LOG_TAIL_BYTES], (uint8_t)line[i], memory_order_relaxed);
}

__attribute__((format(printf, 5, 0))) static void write_line(
    enum log_level level, bool is_damage, int error, const char *cause, const char *format, va_list ap)
{
	char line[LINE_MAX_BYTES] = "\n", text[LINE_MAX_BYTES];
	size_t head, size;

	if (level > most_level)
		return;
	head = 1 + put_line_head(line + 1, sizeof(line) - 1, level, is_journal());
	if (etcd_words_apply())
		etcd_words_vformat(text, sizeof(text), format, ap);
	else
		vsnprintf(text, sizeof(text), format, ap);
	size = put_printable(line, head, text);
	if (error != 0 || cause != NULL) {
		size = put_printable(line, size, ": ");
		size = put_printable(line, size, cause != NULL ? cause : strerror(error));
	}
	copy_to_tail(level, line + head, size - head);
	if (offer_line(level, line + 1, line + head))
		return;
	if (as_json && !is_journal())
		size = rewrite_as_json(line, head, size, level, is_damage, cause);
	line[size++] = '\n';
	/* The report about lost lines comes first, so that it stands where they are missing. */
	if (!tell_lost() || !write_text(line, size))
		lose_lines(1);
}

#define LOG_FUNCTION(name, level, error)                                                                     \
	void name(const char *format, ...)                                                                   \
	{                                                                                                    \
		int saved = errno;                                                                           \
		va_list ap;                                                                                  \
                                                                                                             \
		va_start(ap, format);                                                                        \
		write_line(level, false, error, NULL, format, ap);                                           \
		va_end(ap);                                                                                  \
		errno = saved;                                                                               \
	}

LOG_FUNCTION(log_error, LOG_LEVEL_ERROR, saved)
LOG_FUNCTION(log_errorx, LOG_LEVEL_ERROR, 0)
LOG_FUNCTION(log_warn, LOG_LEVEL_WARN, saved)
LOG_FUNCTION(log_warnx, LOG_LEVEL_WARN, 0)
LOG_FUNCTION(log_info, LOG_LEVEL_INFO, 0)
LOG_FUNCTION(log_debug, LOG_LEVEL_DEBUG, 0)

void log_end(int status, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	write_line(LOG_LEVEL_ERROR, status == EX_IOERR, 0, NULL, format, ap);
	va_end(ap);
}

void log_warn_of(const char *cause, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	write_line(LOG_LEVEL_WARN, false, 0, cause, format, ap);
	va_end(ap);
}

#define FATAL_FUNCTION(name, error)                                                                          \
	void name(int status, const char *format, ...)                                                       \
	{                                                                                                    \
		int saved = errno;                                                                           \
		va_list ap;                                                                                  \
                                                                                                             \
		(void)saved;                                                                                 \
		va_start(ap, format);                                                                        \
		write_line(LOG_LEVEL_ERROR, false, error, NULL, format, ap);                                 \
		va_end(ap);                                                                                  \
		_exit(fatal_status != 0 ? fatal_status : status);                                            \
	}

FATAL_FUNCTION(fatal, saved)
FATAL_FUNCTION(fatalx, 0)
