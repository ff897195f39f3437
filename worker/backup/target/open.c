#include "worker/backup/target/open.h"

#include "common/conf/target_url.h"
#include "worker/backup/target/directory.h"
#include "worker/backup/target/s3.h"

struct target *target_open(const char *url, struct bytes credentials, uint64_t reserve, struct buf *why)
{
	struct s3_profile *profile;

	if (target_url_problem(url) != NULL) {
		buf_append_text(why, target_url_problem(url));
		return NULL;
	}
	if (!target_url_is_s3(url))
		return directory_target_new(url, reserve);
	buf_append_text(why, "the credentials for S3: ");
	if ((profile = s3_profile_read(credentials, why)) == NULL)
		return NULL;
	buf_clear(why);
	return s3_target_new(url, profile);
}
