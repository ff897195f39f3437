#ifndef COMMON_CONF_TARGET_URL_H
#define COMMON_CONF_TARGET_URL_H

#include "common/mem.h"

/* How people name the target of a continuous backup: the path of a directory, or s3://BUCKET/PREFIX. */

bool target_url_is_s3(const char *url);
/* Is it meant as a target, and not as a file? */
bool target_url_is_meant(const char *url);
/* Returns what is wrong with it, or NULL. Do not show a wrong one, because it may have a secret. */
const char *target_url_problem(const char *url);
/* Does it end with the name of a history, such as e6f747454ee4bc0e-1? That suits a reader, but a cluster would ship into that folder. */
bool target_url_names_history(const char *url);
/* The parts of a URL for S3. The prefix has no slash at either end. Borrows. */
void target_url_split(const char *url, struct bytes *bucket, struct bytes *prefix);

#endif
