#ifndef CTL_TARGET_SEALED_H
#define CTL_TARGET_SEALED_H

#include "ctl/io/draft.h"
#include "worker/backup/chain/age.h"

/* Backup files that are encrypted with age, and the options with their keys. A failure ends the process. */

/* Reads the secret keys of --identity. Without that option there are none. */
void sealed_read_identities(struct age_keys *out);
/* As input_open(), but it decrypts a file of age if --identity is given. Only one such file may be open. */
FILE *sealed_open(const char *path);

/* Writes into a draft, encrypted if --recipients is given. Begin with zeroed memory. */
struct sealed_output {
	struct age_stream age;
	struct buf out;
};
/* Call it first, so that a wrong key costs no download. */
void sealed_read_recipients(void);
void sealed_write(struct sealed_output *s, struct draft *d, struct bytes piece);
/* Publishes or discards the draft. Only a published one gets its last chunk, so a reader of a pipe can tell. *s can be used again. */
void sealed_end(struct sealed_output *s, struct draft *d, bool is_whole);

#endif
