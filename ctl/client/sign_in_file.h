#ifndef CTL_CLIENT_SIGN_IN_FILE_H
#define CTL_CLIENT_SIGN_IN_FILE_H

#include "common/clock.h"
#include "common/text/json_doc.h"

/* The user's stored sign-ins: a JSON array in a private file. A failure ends the process. */

/* The caller owns the result. It is empty if there is no file, or if that is another user's. Refuses one that is not private. */
json_t *sign_in_file_read(void);
/* Makes the folder, and waits up to `patience` for other writers. Returns a descriptor to close, or -1 if they take longer. */
int sign_in_file_lock(struct span patience);
/* Replaces the file, or removes it if the array is empty. The caller holds the lock. */
void sign_in_file_write(const json_t *all);

#endif
