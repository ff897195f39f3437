#include "worker/backup/target/open.h"

#include "common/conf/target_url.h"
#include "worker/backup/target/directory.h"
#include "worker/backup/target/s3.h"

struct target *target_open(
    const char *url, struct credential_source *credentials, uint64_t reserve, struct buf *why)
{
	if (target_url_problem(url) != NULL) {
		buf_append_text(why, target_url_problem(url));
		return NULL;
	}
	return target_url_is_s3(url) ? s3_target_new(url, credentials) : directory_target_new(url, reserve);
}
