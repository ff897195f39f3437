#ifndef COMMON_REPORT_ETCD_WORDS_H
#define COMMON_REPORT_ETCD_WORDS_H

#include <stdbool.h>
#include <stddef.h>

/* Whoever has started the program etcd knows its flags and its unit, and not holdfastd's. */

/* The program etcd sets this variable to the format of its log, "json" or "console". All processes of the node inherit it. */
#define LAUNCHER_VARIABLE "HOLDFAST_LAUNCHER"
/* And these to holdfastd's arguments, numbered from 0. So the command line stays as it was typed. */
#define LAUNCHER_ARGUMENT_VARIABLE LAUNCHER_VARIABLE "_%zu"

/* Has the program etcd started this process? */
bool etcd_words_apply(void);

/* Rewrites a message in place, by etcd_words.def. "[http] tls_key" and "--http-tls-key" become "--key-file", and an option without a
 * flag of etcd becomes "--holdfast-http-workers". What does not fit into `room`, or into 4 KiB, is cut off. Allocates nothing. */
void etcd_words_rewrite(char *text, size_t room);

#endif
