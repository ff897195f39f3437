#include "common/conf/target_url.h"

#include <ctype.h>
#include <sys/stat.h>

#define S3_SCHEME "s3://"
#define CLUSTER_DIGITS 16
#define PREFIX_BYTES_MAX 800 /* a key of S3 has 1,024 */

bool target_url_is_s3(const char *url)
{
	return strncasecmp(url, S3_SCHEME, strlen(S3_SCHEME)) == 0;
}

bool target_url_is_meant(const char *url)
{
	struct stat st;

	return stat(url, &st) == 0 ? S_ISDIR(st.st_mode) && strcmp(url, "-") != 0 : target_url_is_s3(url);
}

bool target_url_names_history(const char *url)
{
	for (const char *name = url; strchr(name, '/') != NULL;) {
		const char *rest;

		name = strchr(name, '/') + 1;
		rest = name + strspn(name, "0123456789abcdef");
		if (rest - name != CLUSTER_DIGITS || rest[0] != '-' || rest[1] < '1' || rest[1] > '9')
			continue;
		rest += 1 + strspn(rest + 1, "0123456789");
		if (rest[strspn(rest, "/")] == '\0')
			return true;
	}
	return false;
}

void target_url_split(const char *url, struct bytes *bucket, struct bytes *prefix)
{
	url += strlen(S3_SCHEME);
	*bucket = bytes_of(url, strcspn(url, "/"));
	url += bucket->size;
	*prefix = bytes_text(url + strspn(url, "/"));
	while (prefix->size > 0 && prefix->data[prefix->size - 1] == '/')
		prefix->size--;
}

const char *target_url_problem(const char *url)
{
	struct bytes bucket, prefix;

	if (!target_url_is_s3(url))
		return strstr(url, "://") == NULL ? NULL
						  : "a target is a directory or s3://BUCKET/PREFIX; "
						    "endpoint_url in the credentials names the server";
	target_url_split(url, &bucket, &prefix);
	if (bucket.size == 0)
		return "the bucket is missing in s3://BUCKET/PREFIX";
	for (size_t i = 0; i < bucket.size; i++)
		if (!isalnum(bucket.data[i]) && strchr("-._", bucket.data[i]) == NULL)
			return "a bucket's name has letters, digits, dots and dashes; server and keys belong "
			       "in the credentials";
	if (strchr(url, '?') != NULL)
		return "a target takes no parameters; server and region belong in the credentials";
	return prefix.size > PREFIX_BYTES_MAX ? "the prefix is longer than 800 bytes" : NULL;
}
