#ifndef CTL_IMPORT_ENTRY_H
#define CTL_IMPORT_ENTRY_H

#include "ctl/client/doc.h"

#define ENTRY_TEXT_BYTES_MOST (16u << 20)

/* An entry is the JSON object of one key. Its form says which members it may have, and which of them are in base64. */
enum entry_form {
	ENTRY_BARE, /* only key and value, which could be any form */
	ENTRY_PLAIN, /* a value that is no string stands for its JSON text, and null for the empty one */
	ENTRY_CONSUL, /* the value is in base64 */
	ENTRY_CONSUL_DECODED, /* Consul's members, with a value as in ENTRY_PLAIN */
	ENTRY_ETCD, /* key and value are in base64 */
	ENTRY_HOLDFAST, /* a record of `export` */
};

/* Tells the form by the members beyond key and value. The text may be malformed. */
enum entry_form entry_form_of(struct bytes text);
/* Does the entry have a value that is a string in base64, and not empty? */
bool entry_may_be_encoded(struct bytes text);
/* Has the object a member that no form knows? */
bool entry_has_foreign_member(struct bytes text);

/*
 * Returns the entry as a put of /v1/txn with key64 and value64, which the caller owns. It has the member `lease` if the key has
 * one. Returns NULL if the entry is wrong, and appends to *why what may follow its name: " has ..." or ": it ...". `line` is
 * the number of its first line. `form` must not be ENTRY_BARE.
 */
json_t *entry_read(struct bytes text, uint64_t line, enum entry_form form, struct buf *why);

#endif
