#ifndef WORKER_KV_ACCESS_ISSUERS_H
#define WORKER_KV_ACCESS_ISSUERS_H

#include "worker/kv/format/format.h"

/* The issuers among the principals (principals.h), in the order of their names. Begin with zeroed memory. */
struct issuers {
	size_t count;
	struct issuer {
		struct kv_issuer is; /* borrows from `record` */
		uint64_t written; /* the index of the last entry that has written it, also without a change */
		struct blob *record;
	} *list;
};

/* Takes a change of its row; an empty record deletes. Copies. Errors: those of decoding the record. */
enum err issuers_set(struct issuers *all, struct bytes name, struct bytes record);
/* Fills an empty list. */
void issuers_copy(struct issuers *to, const struct issuers *from);
void issuers_fini(struct issuers *all);
/* NULL: there is none. Valid until the list changes. */
const struct issuer *issuers_find(const struct issuers *all, struct bytes name);

/* These append rows (users.h). NULL deletes the issuer. */
void issuers_put_row(struct buf *rows, struct bytes name, const struct kv_issuer *is, uint64_t index);
enum principal_fate { PRINCIPAL_DELETED, PRINCIPAL_PROMOTED };
/* Takes the principal out of its rules, which refuse their tokens from then on. Without them, a later rule might grant those more. */
void issuers_void_rules(const struct issuers *all, uint64_t principal, enum principal_fate fate,
    uint64_t index, struct buf *rows);

#endif
