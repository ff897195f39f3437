#include "worker/backup/target/credential_fetch.h"

#include <ctype.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/conf/conf.h"
#include "common/os/file.h"
#include "common/text/encoding.h"
#include "common/text/timestamp.h"
#include "worker/backup/target/xml.h"

enum { KEY_ID, SECRET, TOKEN, EXPIRATION, KEY_PARTS };
/* A command and STS use the same names. */
static const char *const key_part_names[KEY_PARTS] = { "AccessKeyId", "SecretAccessKey", "SessionToken",
	"Expiration" };

enum err credential_fail(struct credential_fetch *f, const char *format, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof(text), format, ap);
	va_end(ap);
	buf_append_text(&f->why, text);
	return ERR_IO;
}

bool credential_read_file(const char *path, struct buf *to, uint32_t *writer)
{
	struct stat st;

	/* A named pipe would stop the thread. */
	if (file_read(path, FETCHED_BYTES_MAX, FILE_REGULAR | FILE_SECRET, to, &st) != FILE_OK) {
		credential_wipe(to);
		return false;
	}
	*writer = conf_file_writer(&st);
	return true;
}

void credential_wipe(struct buf *b)
{
	buf_wipe(b);
	buf_free(b);
}

bool credential_split_command(const char *command, struct buf *words)
{
	const char *at = command;

	while (*(at += strspn(at, " \t")) != '\0' && *at != '#' && *at != ';') {
		char quote = '\0';

		for (; *at != '\0' && (quote != '\0' || !isblank((uint8_t)*at)); at++) {
			if (quote != '\0' ? *at == quote : *at == '"' || *at == '\'') {
				quote = (char)(quote != '\0' ? '\0' : *at);
				continue;
			}
			if (*at == '\\' && at[1] != '\0' &&
			    (quote == '\0' || (quote == '"' && strchr("\"\\", at[1]) != NULL)))
				at++;
			buf_append(words, bytes_of(at, 1));
		}
		if (quote != '\0')
			return false;
		buf_extend(words, 1);
	}
	return true;
}

static enum err take_key_parts(
    struct credential_fetch *f, const char *giver, const char *const parts[KEY_PARTS])
{
	const char *end = parts[EXPIRATION];

	f->expires_ms = 0;
	if (!s3_profile_set_keys(f->profile, parts[KEY_ID], parts[SECRET], parts[TOKEN]))
		return credential_fail(
		    f, "%s returned no valid AccessKeyId, SecretAccessKey or SessionToken", giver);
	if (end == NULL || end[0] == '\0')
		return ERR_OK;
	/* AWS's tools also take a time without a zone, and a zone like +0100. */
	const int size = (int)strlen(end), hours = size > 2 ? size - 2 : 0;
	char *in_utc = xasprintf("%sZ", end), *with_colon = xasprintf("%.*s:%s", hours, end, end + hours);
	const bool is_time = timestamp_parse(bytes_text(end), &f->expires_ms) ||
			     timestamp_parse(bytes_text(in_utc), &f->expires_ms) ||
			     timestamp_parse(bytes_text(with_colon), &f->expires_ms);

	free(in_utc);
	free(with_colon);
	return is_time ? ERR_OK
		       : credential_fail(f,
			     "%s returned an Expiration that is not in the form 2030-01-31T12:00:00Z", giver);
}

enum err credential_take_json(struct credential_fetch *f, struct bytes output)
{
	const char *parts[KEY_PARTS];
	json_t *object = NULL;
	enum err e;

	if ((output = encoding_skip_mark(output)).size > 0)
		object = json_loadb((const char *)output.data, output.size, 0, NULL);
	for (size_t i = 0; i < KEY_PARTS; i++) {
		const json_t *part = json_object_get(object, key_part_names[i]);

		/* No check passes a blank. */
		parts[i] = part == NULL || json_is_null(part) ? NULL
			   : json_is_string(part)             ? json_string_value(part)
			   : i == SECRET                      ? NULL
							      : " ";
	}
	if (json_number_value(json_object_get(object, "Version")) != 1)
		e = credential_fail(f, "credential_process must print one JSON object with \"Version\": 1");
	else
		e = take_key_parts(f, "credential_process", parts);
	json_decref(object);
	return e;
}

static void keep_key_part(void *arg, const char *path, const char *text)
{
	static const char parent[] = "/Credentials/";
	const char *name = strstr(path, parent);
	char **parts = arg;

	for (size_t i = 0; name != NULL && i < KEY_PARTS; i++)
		if (strcmp(name + strlen(parent), key_part_names[i]) == 0)
			s3_profile_set(&parts[i], encoding_strip(bytes_text(text)));
}

enum err credential_take_xml(struct credential_fetch *f, struct bytes answer)
{
	char *parts[KEY_PARTS] = { 0 };
	const enum err e =
	    xml_walk(answer, keep_key_part, parts) && parts[KEY_ID] != NULL
		? take_key_parts(f, "STS", (const char *const *)parts)
		: credential_fail(f, "the response is not from STS; check AWS_ENDPOINT_URL_STS");

	for (size_t i = 0; i < KEY_PARTS; i++)
		s3_profile_set(&parts[i], bytes_text(""));
	return e;
}
