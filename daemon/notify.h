#ifndef DAEMON_NOTIFY_H
#define DAEMON_NOTIFY_H

#include "common/clock.h"

/*
 * Messages to systemd (sd_notify(3)). Without $NOTIFY_SOCKET, these functions do nothing. None of them blocks: a
 * message for which there is no space is sent later.
 */

/* For this long, nothing is sent before the node is ready or stops. */
void notify_keep_quiet(struct span s);
/* The node is ready, for the first time or after notify_reloading(). `status` is a line for people. */
void notify_ready(const char *status) __attribute__((nonnull));
void notify_reloading(void);
/* Sets the line for people. */
void notify_status(const char *status) __attribute__((nonnull));
void notify_stopping(const char *status) __attribute__((nonnull));
/* A start or stop is making progress, and may take this much longer. */
void notify_extend(struct span s);

/* How often systemd expects notify_alive() ($WATCHDOG_USEC); false: never. */
bool notify_watchdog(struct span *every);
void notify_alive(void);
/* Sends unsent messages if there is space now. Call it periodically. */
void notify_flush(void);

#endif
