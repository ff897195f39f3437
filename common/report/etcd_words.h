#ifndef COMMON_REPORT_ETCD_WORDS_H
#define COMMON_REPORT_ETCD_WORDS_H

#include <stdarg.h>
#include <stddef.h>

/* Whoever has started the program etcd knows its flags and its unit, and not holdfastd's. */

/* The program etcd sets this variable to the format of its log, "json" or "console". All processes of the node inherit it. */
#define LAUNCHER_VARIABLE "HOLDFAST_LAUNCHER"
/* And these to holdfastd's arguments, numbered from 0. So the command line stays as it was typed. */
#define LAUNCHER_ARGUMENT_VARIABLE LAUNCHER_VARIABLE "_%zu"

/* Has the program etcd started this process? */
bool etcd_words_apply(void);

/*
 * Our own words are translated by etcd_words.def: "[http] tls_key" and "--http-tls-key" become "--key-file", and an option without a
 * flag of etcd becomes "--holdfast-http-workers". Users' words, such as paths, must stay. So only what begins in a format is
 * translated, as "[%s] %s" does, and never what an argument alone has. The log treats its formats so. Words that reach it as an
 * argument are translated where they are built. What does not fit is cut off. Nothing here allocates.
 */
#define ETCD_WORDS_BYTES 4096

struct etcd_words {
	char text[ETCD_WORDS_BYTES];
};

/* Like vsnprintf(). It translates in any process, so the caller decides. */
void etcd_words_vformat(char *text, size_t room, const char *format, va_list args)
    __attribute__((format(printf, 3, 0)));
/* The same for a text that has no word of a user. */
struct etcd_words etcd_words_translate(const char *own);

/* These translate only if etcd_words_apply(). */
struct etcd_words etcd_words_printf(const char *format, ...) __attribute__((format(printf, 1, 2)));
struct etcd_words etcd_words_vprintf(const char *format, va_list args) __attribute__((format(printf, 1, 0)));
struct etcd_words etcd_words_of(const char *own);

#endif
