#ifndef COMMON_REPORT_LOG_H
#define COMMON_REPORT_LOG_H

#include <stddef.h>
#include <stdint.h>

/*
 * Writes log lines to stderr, from where the journal or a terminal gets them. A line has a sentence first, and then
 * facts as name=value:
 *
 * 	became leader term=7 votes=2/3 log=7.1042
 *
 * Changes of state have the level info, and there is never a line for each request. The plain functions append ":
 * strerror(errno)", those that end in x don't. Lines are cut at 4 KiB. Bytes that are not printable ASCII are written
 * as \xNN, so that no input can forge a line. If stderr is the journal ($JOURNAL_STREAM), each line begins with its
 * priority as <N>; otherwise with the local time and its offset from UTC.
 *
 * Under the program etcd, a line names etcd's flags in place of options (etcd_words.h).
 *
 * Any thread may log, and none waits for the reader, except briefly for a terminal. If a pipe, terminal or socket has no space for a line, the
 * line is lost and counted, and the next line that fits is preceded by the number of lost ones. A line is written as
 * a whole or not at all. If a socket or terminal takes only a part, the next line begins on a new line. A regular
 * file always has space in the page cache.
 */
enum log_level { LOG_LEVEL_ERROR, LOG_LEVEL_WARN, LOG_LEVEL_INFO, LOG_LEVEL_DEBUG };

/* Sets the name of this process for its lines ("supervisor", "consensus", "http 2"); copies. */
void log_open(const char *process);
void log_set_level(enum log_level most);
/* Lines become JSON with etcd's keys, unless they go to the journal. */
void log_set_json(bool on);
/* fatal() and fatalx() exit with this status, whichever they are given. */
void log_set_fatal_status(int status);
/* Logs why the node's replica cannot go on; the caller ends the process with `status`. EX_IOERR says that the node's own data is
 * damaged. No other line has the level "fatal" in JSON, because Bitnami's scripts delete the data directory when they read it. */
void log_end(int status, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* For the supervisor, before it starts other processes. Reopens stderr if it is a pipe or a terminal. So it can be
 * non-blocking for this process and its children, but not for the shell that shares it. */
void log_own_stderr(void);

/* If stderr is the journal, offers each further line to `sink` first, from any thread. `line` is printable and has no line
 * feed; `text` is its end, after process and level. If the sink returns false, the line goes to stderr. */
struct log_entry {
	char priority; /* a digit, as in syslog(3) */
	const char *process, *line, *text;
};
void log_offer_to(bool (*sink)(const struct log_entry *e));

/* The latest lines of several processes, in a ring. It has no lock, which a dead process could keep. So a reader may see a
 * garbled line while that is being written. */
#define LOG_TAIL_BYTES 65536
struct log_tail {
	_Atomic uint64_t end; /* counts all bytes ever written */
	_Atomic uint8_t text[LOG_TAIL_BYTES];
};
/* From now on also copies each line there, even one that is lost. Borrows it; NULL ends that. */
void log_copy_to(struct log_tail *tail);

/* From now on adds the number of lost lines to this counter, from any thread, including those that were not reported
 * yet. Borrows it until the process ends. */
struct metric_counter;
void log_count_lost(struct metric_counter *total);
/* Reports lost lines if there are any and there is space. Call it periodically, because the next log line may be far
 * away. */
void log_tell_lost(void);

/* Writes a line as it is. It has less than 4 KiB, with its line feed. False: there is no space now; it is not counted as lost. */
bool log_pass_line(const char *text, size_t size);
/* Writes the time of day as in RFC 3339, 2026-12-01T01:02:03.123+00:00, and returns its length. */
#define LOG_TIME_BYTES 64
size_t log_put_time(char line[LOG_TIME_BYTES]);

void log_error(const char *format, ...) __attribute__((format(printf, 1, 2)));
void log_errorx(const char *format, ...) __attribute__((format(printf, 1, 2)));
void log_warn(const char *format, ...) __attribute__((format(printf, 1, 2)));
void log_warnx(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Appends the cause, a constant text without quotation marks. In JSON it is also the key "error", where scripts look for it. */
void log_warn_of(const char *cause, const char *format, ...) __attribute__((format(printf, 2, 3)));
void log_info(const char *format, ...) __attribute__((format(printf, 1, 2)));
void log_debug(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Logs an error and ends the process at once with `status` (sysexits.h), without running exit handlers. fatal()
 * appends strerror(errno). */
void fatal(int status, const char *format, ...) __attribute__((noreturn, format(printf, 2, 3)));
void fatalx(int status, const char *format, ...) __attribute__((noreturn, format(printf, 2, 3)));

#endif
