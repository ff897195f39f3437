#ifndef COMMON_CONF_S3_PROFILE_H
#define COMMON_CONF_S3_PROFILE_H

#include "common/buf.h"

/*
 * Where an S3 server is, and who signs the requests. A setting that nobody has given is NULL, except for the region. Exactly one of
 * key_id, token_file and process is set, and says where the keys come from. `endpoint` is that of S3; NULL means Amazon.
 */
struct s3_profile {
#define SETTING(field, name, variable, second) char *field;
#include "common/conf/s3_profile.def"
#undef SETTING
	/* A sentence about a setting that has no effect; or NULL. */
	char *warning;
	/* Has the file other profiles too? */
	bool has_others;
};

/*
 * Reads the content of a file like ~/.aws/credentials or ~/.aws/config, which may be empty. It takes the profile that AWS_PROFILE
 * names, or else [default], or else the only one. The environment gives what the file lacks, but key id, secret and token come from
 * one place. It fails rather than pass over an address that is meant for S3. Then it returns NULL, and appends a sentence without
 * any value to *why.
 */
struct s3_profile *s3_profile_read(struct bytes file, struct buf *why);
/* The caller frees the copy, which has no warning. */
struct s3_profile *s3_profile_copy(const struct s3_profile *p);
/* Replaces a field by a copy of the value; an empty one gives NULL. */
void s3_profile_set(char **field, struct bytes value);
/* Replaces key id, secret and token by copies; the token may be NULL. False: they cannot stand in a request. */
bool s3_profile_set_keys(struct s3_profile *p, const char *key_id, const char *secret, const char *token);
/* Accepts NULL. */
void s3_profile_free(struct s3_profile *p);
/* Removes all settings from the environment. */
void s3_profile_unset_variables(void);

#endif
