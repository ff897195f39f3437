#ifndef CTL_IO_CONFIRM_H
#define CTL_IO_CONFIRM_H

/*
 * The question before a step that cannot be taken back. Only a person is asked: standard input must be a terminal, and this
 * process must neither run in its background nor be part of a job of lock or run. The command must also have
 * been typed, because scripts were written for versions that did not ask. Otherwise standard input is left unread.
 */

/* Is there a person to ask, and no --yes? A command may then spend a request on the facts for its question. */
bool confirm_is_due(void);

/*
 * If a question is due, asks it, and ends the process with EXIT_FAILED unless the answer is yes. Otherwise it does nothing.
 * The text is escaped, and "[y/N]" is added.
 */
void confirm_ask(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* For a command that never goes on unasked. It asks in a script on a terminal too. False: there is neither --yes nor anybody to ask. */
bool confirm_demand(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
