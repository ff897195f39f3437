#ifndef CTL_IO_BYLINE_H
#define CTL_IO_BYLINE_H

#include "common/text/json_doc.h"

/* The time and the author of a record, an event or a change of the API. */

#define BYLINE_TIME_COLUMNS 24
#define BYLINE_AUTHOR_COLUMNS 10

/* Does a person read the output, or is there --long? */
bool byline_is_wanted(void);
/*
 * Replaces *to by the author's name, or by what is known in its place. The text is escaped already. A person is ISSUER\NAME,
 * which no principal can imitate, because a backslash in a name becomes \x5c.
 */
void byline_name_author(const json_t *record, struct buf *to);
/* The time, or a dash. It needs no escaping. */
const char *byline_time(const json_t *record);
/* Prints text that is escaped already, and pads it to a column. Two blanks follow. */
void byline_print_column(struct bytes text, size_t columns);
/* Prints both, as columns for a person, and otherwise each with a tab. */
void byline_print(const json_t *record);
/* The value of --by-issuer, or "" if --by names a principal. Ends the process if --by is missing. */
const char *byline_chosen_issuer(void);
/* For when --by has found nothing. */
void byline_hint_at_issuer(void);
/* Removes both from a record that is to be written to some cluster. */
static inline void byline_remove(json_t *record)
{
	json_object_del(record, "time");
	json_object_del(record, "by");
	json_object_del(record, "by64");
	json_object_del(record, "by_issuer");
	json_object_del(record, "expired");
}

#endif
