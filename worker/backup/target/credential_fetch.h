#ifndef WORKER_BACKUP_TARGET_CREDENTIAL_FETCH_H
#define WORKER_BACKUP_TARGET_CREDENTIAL_FETCH_H

#include "common/clock.h"
#include "common/conf/s3_profile.h"
#include "common/err.h"

/* One attempt to get temporary keys. The functions block until the deadline at most. No error shows a secret. */
struct credential_fetch {
	/* It says where to ask, and gets the keys. */
	struct s3_profile *profile;
	struct instant deadline;
	/* Another thread sets it to end the attempt. */
	_Atomic bool is_cancelled;
	/* In Unix time; 0 if the keys do not expire. */
	uint64_t expires_ms;
	struct buf why;
};

/* The most that a command, a token's file or STS may give. */
#define FETCHED_BYTES_MAX ((size_t)64 * 1024)

/* Runs credential_process. Only root and this process's user may be able to change the program, and the file with the command,
 * whose conf_file_writer() is `writer`. */
enum err credential_process_run(struct credential_fetch *f, uint32_t writer);
/* Exchanges the token of a web identity at STS. libcurl must have been initialised. */
enum err credential_sts_ask(struct credential_fetch *f);

/* Appends a sentence to f->why, and returns ERR_IO. */
enum err credential_fail(struct credential_fetch *f, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Reads a regular file into an empty buffer, and fills in *writer. On failure it returns false, and sets errno. */
bool credential_read_file(const char *path, struct buf *to, uint32_t *writer);
/* Overwrites the buffer, and frees it. */
void credential_wipe(struct buf *b);

/* Splits a command as a shell would, but expands nothing. Appends each word with a NUL. False: a quotation does not end. */
bool credential_split_command(const char *command, struct buf *words);
/* These take the keys from the output of a command, and from an answer of STS. */
enum err credential_take_json(struct credential_fetch *f, struct bytes output);
enum err credential_take_xml(struct credential_fetch *f, struct bytes answer);

#endif
