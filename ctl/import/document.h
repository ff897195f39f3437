#ifndef CTL_IMPORT_DOCUMENT_H
#define CTL_IMPORT_DOCUMENT_H

#include "ctl/import/entry.h"

/*
 * JSON that begins with a brace, and is not one entry on each line. It is one of these:
 *
 *	{"header": {...}, "kvs": [ENTRY, ...]}		what etcdctl get -w json writes; several may follow each other
 *	ENTRY ENTRY ...					with line breaks inside, as jq writes them
 *	{"db": {"port": 5432}, "color": "blue"}		one object of settings: the keys db/port and color
 */
#define DOCUMENT_BYTES_MOST (1u << 30)

/* Begin with zeroed memory, and set `form` if the user has named one. That also overrules doubts about the content. */
struct document {
	enum entry_form form; /* of the bare entries; ENTRY_BARE if the document does not tell */
	/* The entries as an array of JSON, each on the line where the document has it; the caller frees it. */
	struct buf array;
	bool partial; /* etcd has more keys than the document */
	bool may_be_settings; /* it is one object, for which document_may_be_settings() holds */
};

/* Checks the whole text, which is UTF-8. If it is refused, returns false and appends a sentence to *why. */
bool document_read(struct document *d, struct bytes text, struct buf *why);
/* Is this object an entry, and no object of settings? Its text may be cut short. */
bool document_is_entry(struct bytes object, enum entry_form named);
/* Does this object lack a value, or have a member that no entry has? If it is the whole input, --format plain reads it as settings. */
bool document_may_be_settings(struct bytes object);

#endif
