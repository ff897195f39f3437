#ifndef WORKER_BACKUP_CHAIN_ENVELOPE_H
#define WORKER_BACKUP_CHAIN_ENVELOPE_H

#include "worker/backup/chain/age.h"
#include "worker/backup/target/target.h"

/* What lies around the content of each file on a target: zstd, and then perhaps age. Errors are explained in the target's `why`. */

/* Writes one file after the other. Set the first two fields, which it borrows, and zero the rest. */
struct envelope_writer {
	struct target *target;
	const struct age_keys *recipients; /* none: the files are not encrypted */
	uint64_t size; /* of the file so far */
	void *zstd;
	struct age_stream age;
	struct buf packed, sealed;
};

enum err envelope_begin(struct envelope_writer *w, const char *name);
/* The last piece finishes the file. */
enum err envelope_write(struct envelope_writer *w, struct bytes piece, bool is_last);
void envelope_writer_fini(struct envelope_writer *w);

/* `identities` is NULL for a file that is not encrypted. The sink may get wrong bytes before ERR_DAMAGED is returned. *lacks_key tells
 * whether an ERR_PERMISSION means that no identity fits, and not that the target has denied the file. */
enum err envelope_read(
    struct target *t, const char *name, const struct age_keys *identities, struct sink to, bool *lacks_key);

#endif
