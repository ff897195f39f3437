#ifndef CTL_IMPORT_SOURCE_H
#define CTL_IMPORT_SOURCE_H

#include "ctl/import/document.h"
#include "ctl/import/entry_cutter.h"
#include "ctl/io/input.h"

/*
 * The input of an import, as a series of items: its lines, or the entries of its arrays. Lines and arrays may have any size. Other
 * JSON is read whole (document.h).
 */
struct source {
	/* The last item, by which a resumed import recognises its input; valid until the next. */
	struct bytes item;
	uint64_t bytes, size; /* the progress: so far, and in all; a size of 0 is not known */
	bool has_lines;
	bool may_be_settings; /* the input is one object, which --format plain would read as settings */

	struct text_input in;
	enum entry_form form; /* of bare entries; ENTRY_BARE if they need --format */
	bool has_etcd_entries, has_etcd_values, overrules_format; /* so far */
	struct buf text; /* of the document; empty if the input is none */
	struct document document;
	uint64_t entry_line;
	struct entry_cutter cutter;
	struct bytes piece; /* what the cutter has not taken yet */
	bool is_last_piece;
};

/* Finds the format by what the file declares, and by --format. Ends the process if it cannot be imported, or is in doubt. */
void source_open(struct source *s, const char *path);
/* Returns false at the end. After a mistake, it has also appended a sentence to *why. */
bool source_next(struct source *s, struct buf *why);
/* Returns the last item as entry_read() does. NULL: it is a blank line, or a sentence was appended to *why. `number` is the item's. */
json_t *source_read(struct source *s, long long number, struct buf *why);
/* Call it when an item is refused. Says so if --format would help. */
void source_suggest_format(const struct source *s);
/* Warns if the input seems to have been misread. */
void source_close(struct source *s);

#endif
