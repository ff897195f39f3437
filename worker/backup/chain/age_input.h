#ifndef WORKER_BACKUP_CHAIN_AGE_INPUT_H
#define WORKER_BACKUP_CHAIN_AGE_INPUT_H

#include <stdio.h>

#include "worker/backup/chain/age.h"

/* A file of age, read as a FILE that gives only authenticated bytes. Set the first three fields and zero the rest. It must not be moved. */
struct age_input {
	FILE *raw;
	struct age_keys identities;
	/* Called once, before the read fails: ERR_PERMISSION (no identity fits), ERR_DAMAGED or ERR_IO. `why` is a sentence about "it". */
	void (*on_failure)(struct age_input *in, enum err e, const char *why);
	enum err error;
	struct age_stream age;
	struct buf sealed, plain;
	size_t taken; /* of `plain` */
	bool is_encrypted, has_ended;
};

/* `head` is what was read from `raw` already. If it is not that of age, the file is passed on as it is.
 * Closing the result wipes *in, but for `error`, and leaves `raw` open. */
FILE *age_input_open(struct age_input *in, struct bytes head);

#endif
