#ifndef CTL_IO_OUTPUT_H
#define CTL_IO_OUTPUT_H

#include <stdio.h>

#include "common/text/quantity.h"

/* Results go to standard output, and messages to standard error. */

enum exit_status {
#define STATUS(NAME, number, meaning) EXIT_##NAME = number,
#include "ctl/cli/exit.def"
#undef STATUS
};

/* Call it first. Keeps files and sockets from getting the numbers of standard streams that are closed. */
void output_init(void);
/* Was standard output closed at the start? output_require() then ends the process. */
bool output_is_closed(void);
void output_require(void);

/* Prints a line to standard error. quit() then ends the process, without exit handlers. */
void remark(const char *format, ...) __attribute__((format(printf, 1, 2)));
void quit(int status, const char *format, ...) __attribute__((noreturn, format(printf, 2, 3)));
/* Sets the one function that quit() still calls. */
void quit_with(void (*clean_up)(void));

/* On a terminal, shows a line that the next one or any message replaces. "" removes it. */
void output_live(const char *text);

void output_bytes(FILE *to, struct bytes b);
/* Writes \xNN for bytes that could break a line, command a terminal or mislead the eye, and for the backslash. */
void output_escaped(FILE *to, struct bytes b);
/* The same for the beginning of a long text, and then "...". */
void output_brief(FILE *to, struct bytes b);
/* Prints a line of standard output with a label and the escaped text, or a dash. */
#define OUTPUT_LABEL_COLUMNS 12
void output_fact(const char *label, const char *text);
/* Is it a terminal? */
bool output_is_terminal(FILE *f);
/* Is it a terminal, and was the command typed there? Only then may a person get more than a script does, or another layout. */
bool output_is_for_person(FILE *f);
/* Exact bytes, but a terminal gets no control characters other than tabs and line breaks. */
void output_text(FILE *to, struct bytes b);
/* Ends the process if anything could not be written. */
void output_flush(FILE *f);
/* If nobody reads this pipe any more, ends the process as the next write would. */
void output_require_reader(FILE *f);

/* Prints escaped text, in colour if standard output is a terminal that wants it. */
enum colour { COLOUR_NONE = 0, COLOUR_BOLD = 1, COLOUR_RED = 31, COLOUR_GREEN = 32, COLOUR_YELLOW = 33 };
void output_coloured(enum colour c, const char *text);

/* As an option takes it: "3m48s", "1.5s". It is rounded down. */
struct quantity quantity_duration(uint64_t ms);

#endif
