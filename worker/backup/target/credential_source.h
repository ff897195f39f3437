#ifndef WORKER_BACKUP_TARGET_CREDENTIAL_SOURCE_H
#define WORKER_BACKUP_TARGET_CREDENTIAL_SOURCE_H

#include "common/conf/conf.h"
#include "common/conf/s3_profile.h"
#include "common/report/metric.h"
#include "worker/backup/target/target.h"

/*
 * Gives the targets of a process their profile with current keys. Those stand in the file or the environment, or come from
 * credential_process or a web identity. A thread renews them before they expire, so requests wait only while there are none.
 * Any thread may call these functions.
 */
struct credential_source;

/* Returns NULL if the URL is not one of S3. The next three functions accept that. Does not block. */
struct credential_source *credential_source_new(const char *url, const struct conf_file *file);
void credential_source_free(struct credential_source *s);
/* Goes over to this file, of which it keeps a copy. If the content is the same, the keys stay. Does not block. */
void credential_source_load(struct credential_source *s, const struct conf_file *file);
/* From now on it logs its failures, and keeps the metric backup_credentials_failing. Borrows. */
void credential_source_report(struct credential_source *s, struct metrics *m);

/* Replaces *profile, which may be NULL, by one with current keys; the caller frees it. Errors are those of target.h, and leave
 * *profile alone. It may wait for keys, but only for a second if the target is hurried. */
enum err credential_source_get(struct credential_source *s, struct target *t, struct s3_profile **profile);
/* S3 has refused the keys of this profile. Runs the command, asks STS or reads the file again, and returns whether there are other
 * keys now. It waits as credential_source_get() does. */
bool credential_source_replace(
    struct credential_source *s, struct target *t, const struct s3_profile *refused);
/* S3 has served a request, so earlier refusals count no more. */
void credential_source_confirm(struct credential_source *s);

#endif
