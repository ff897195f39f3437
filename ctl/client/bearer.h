#ifndef CTL_CLIENT_BEARER_H
#define CTL_CLIENT_BEARER_H

/* The token of this command: the one that a flag, a variable or a file gives (credentials.h), or else that of sign_in.h. */

bool bearer_is_given(void);
void bearer_ignore_given(void);

/* NULL if there is none. Valid until the next call. */
const char *bearer_token(void);
/* Rises whenever the token changes. */
unsigned bearer_edition(void);
/* May another token follow? */
bool bearer_rotates(void);

#endif
