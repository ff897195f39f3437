#ifndef COMMON_REPORT_JOURNAL_H
#define COMMON_REPORT_JOURNAL_H

/*
 * Sends log lines to journald with fields: HOLDFAST_PROCESS, HOLDFAST_EVENT for the sentence, and HOLDFAST_NAME for each fact
 * name=value. It speaks the native protocol itself, because sd_journal_send(3) waits for journald (docs/decisions/0023).
 */
#define JOURNAL_SOCKET "/run/systemd/journal/socket"

/* Has no effect unless stderr is the journal. Call it before any thread starts. */
void journal_use(const char *socket_path);

#endif
