#ifndef CTL_ADMIN_TOKEN_OUTPUT_H
#define CTL_ADMIN_TOKEN_OUTPUT_H

#include "ctl/client/doc.h"
#include "ctl/io/draft.h"

/* Where a new token goes: to the file of --save-token, or to standard output. The cluster shows a token only once. */
struct token_output {
	const char *path; /* NULL: standard output */
	struct draft draft; /* of that path */
};

/* Call it before the request. Ends the process if the file cannot be written. */
struct token_output token_output_open(void);
/* Call exactly one of these two. The first delivers the token in the answer about a principal, or says why there is
 * none. It borrows the answer, and returns an exit status. */
int token_output_finish(struct token_output *out, const char *name, json_t *answer);
void token_output_abandon(struct token_output *out);

#endif
