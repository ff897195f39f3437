#ifndef COMMON_CONF_S3_PROFILE_H
#define COMMON_CONF_S3_PROFILE_H

#include "common/buf.h"

/* Where an S3 server is, and who signs the requests. A setting that nobody has given is NULL, except for the region. */
struct s3_profile {
#define SETTING(field, name, variable, second) char *field;
#include "common/conf/s3_profile.def"
#undef SETTING
};

/*
 * Reads the content of a file like ~/.aws/credentials, which may be empty. It takes the profile that AWS_PROFILE names, or else
 * [default], or else the only one. The environment gives what the file lacks, but key id, secret and token come from one place.
 * On failure it returns NULL, and appends a sentence without any value to *why.
 */
struct s3_profile *s3_profile_read(struct bytes file, struct buf *why);
/* Accepts NULL. */
void s3_profile_free(struct s3_profile *p);
/* Removes all settings from the environment. */
void s3_profile_unset_variables(void);

#endif
