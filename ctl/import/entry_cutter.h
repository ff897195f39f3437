#ifndef CTL_IMPORT_ENTRY_CUTTER_H
#define CTL_IMPORT_ENTRY_CUTTER_H

#include "common/buf.h"
#include "common/text/json_scan.h"
#include "ctl/import/entry.h"

/*
 * Cuts a JSON array of objects into the texts of these objects, which are its entries. The array comes in pieces and may have
 * any size. Further arrays may follow it. Only a parser can tell whether an entry is valid.
 */

/* Zeroed memory is the state at the beginning of the text. */
struct entry_cutter {
	struct buf entry;
	uint64_t entry_line; /* on which the entry begins, from 1 */

	uint64_t line_ends;
	enum { CUTTER_OUTSIDE, CUTTER_IN_ARRAY, CUTTER_IN_ENTRY } place;
	struct json_scan scan; /* of the entry */
};

enum cut_result {
	CUT_ENTRY, /* `entry` is valid until the next call */
	CUT_INCOMPLETE, /* the piece is used up; after the last piece, this is the proper end */
	CUT_REFUSED, /* a sentence was appended to *why */
};

/* Takes bytes of UTF-8 from the front of *piece. `last` says that the text ends with it. */
enum cut_result entry_cutter_next(struct entry_cutter *a, struct bytes *piece, bool last, struct buf *why);
void entry_cutter_fini(struct entry_cutter *a);

#endif
