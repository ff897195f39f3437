#ifndef WORKER_KV_ACCESS_AMEND_H
#define WORKER_KV_ACCESS_AMEND_H

#include "common/err.h"
#include "worker/kv/format/principal.h"

/* Adds some rights to a principal or a role, or removes them, and leaves all others as they are. Set the first two fields, and zero the rest. */
struct amendment {
	bool adds;
	struct kv_principal rights; /* only `admin`, `grants` and `roles`, all valid */
	struct buf grants, roles; /* of the holder afterwards */
};

/*
 * Changes the holder, which then borrows from the amendment. Two grants match if they cover the same names, however they say that.
 * A grant is added to the rights of one that matches, or else appended. It is removed from all that match.
 *
 * ERR_NOT_GRANTED: the holder lacks one of the things to remove, which for a grant means each of its rights. So a misspelt
 * revocation does not pass for done.
 */
enum err amend_holder(struct amendment *a, struct kv_principal *holder);
void amendment_fini(struct amendment *a);

#endif
