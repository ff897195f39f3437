#ifndef CTL_IMPORT_DOCUMENT_H
#define CTL_IMPORT_DOCUMENT_H

#include "ctl/import/entry.h"
#include "ctl/import/settings_walk.h"

/*
 * JSON that begins with a brace, and is not one entry on each line. It is one of these:
 *
 *	{"header": {...}, "kvs": [ENTRY, ...]}		what etcdctl get -w json writes; several may follow each other
 *	ENTRY ENTRY ...					with line breaks inside, as jq writes them
 *	{"db": {"port": 5432}, "color": "blue"}		one object of settings: the keys db/port and color
 */
#define DOCUMENT_BYTES_MOST (1u << 30)

/* Begin with zeroed memory, and set `named` if the user has named a form. That also overrules doubts about the content. */
struct document {
	enum entry_form named;
	bool is_settings, has_etcd_answer;
	bool partial; /* etcd has more keys than the document */
	bool may_be_settings; /* it is one object, for which document_may_be_settings() holds */
	struct buf entry; /* the last of document_next(), as compact JSON */
	enum entry_form form; /* what its place says about it; ENTRY_BARE if nothing */
	uint64_t line; /* on which that begins */
	const uint8_t *place; /* the same in the text */

	struct bytes text, objects, kvs; /* the last two are what is left of them */
	struct settings_walk settings;
};

/*
 * Checks the whole text, which it borrows. If that is refused, returns false and appends a sentence to *why. No tree is built, so the
 * memory stays within a few times the size of the text, whatever its shape.
 */
bool document_read(struct document *d, struct bytes text, struct buf *why);
/* Moves to the next entry of a document that was not refused. False at the end. */
bool document_next(struct document *d);
/* Goes back to before the first entry. */
void document_rewind(struct document *d);
void document_fini(struct document *d);

/* Is this object an entry, and no object of settings? Its text may be cut short. */
bool document_is_entry(struct bytes object, enum entry_form named);
/* Does this object lack a value, or have a member that no entry has? If it is the whole input, --format plain reads it as settings. */
bool document_may_be_settings(struct bytes object);

#endif
