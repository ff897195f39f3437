#include "common/conf/s3_profile.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/text/encoding.h"
#include "common/text/text.h"

#define REGION_BYTES_MAX 64 /* libcurl's limit */

static const struct s3_setting {
	size_t offset;
	const char *name, *variables[2];
} s3_settings[] = {
#define SETTING(field, name, variable, second)                                                               \
	{ offsetof(struct s3_profile, field), name, { variable, second } },
#include "common/conf/s3_profile.def"
#undef SETTING
};
#define SETTINGS (sizeof(s3_settings) / sizeof(s3_settings[0]))
#define KEY_SETTINGS 3 /* the first ones */

static char **field_of_profile(struct s3_profile *p, size_t setting)
{
	return (char **)((char *)p + s3_settings[setting].offset);
}

static void set_profile_field(char **field, struct bytes value)
{
	if (*field != NULL)
		explicit_bzero(*field, strlen(*field));
	free(*field);
	value = encoding_strip(value);
	*field = value.size > 0 ? bytes_dup_text(value) : NULL;
}

static struct bytes skip_leading_word(struct bytes text, const char *word)
{
	const size_t size = bytes_begins(text, bytes_text(word)) ? strlen(word) : 0;

	return encoding_strip(bytes_of(text.data + size, text.size - size));
}

/* Returns the line without its comment, and moves *at to the next one. */
static struct bytes take_profile_line(const char **at)
{
	const char *line = *at;
	size_t size = 0;

	while (line[size] != '\n' &&
	       (strchr("#;", line[size]) == NULL || (size > 0 && !isblank(line[size - 1]))))
		size++;
	*at += strcspn(line, "\n") + 1;
	return encoding_strip(bytes_of(line, size));
}

static bool is_profile_heading(struct bytes line, struct bytes *name)
{
	if (line.size < 2 || line.data[0] != '[' || line.data[line.size - 1] != ']')
		return false;
	*name = skip_leading_word(bytes_of(line.data + 1, line.size - 2), "profile ");
	return true;
}

static struct bytes choose_profile(const char *text)
{
	const char *named = getenv("AWS_PROFILE");
	struct bytes name = { 0 };
	size_t count = 0;

	if (named != NULL && named[0] != '\0')
		return bytes_text(named);
	while (*text != '\0')
		count += is_profile_heading(take_profile_line(&text), &name);
	return count == 1 ? name : bytes_text("default");
}

/* Other names are for other programs. But with a mistyped endpoint, the requests would go to Amazon. */
static bool may_mean_endpoint(struct bytes name, struct bytes value)
{
	return text_is(name, "endpoint") || bytes_begins(value, bytes_text("http://")) ||
	       (bytes_begins(value, bytes_text("https://")) && !text_is(name, "sso_start_url"));
}

static const char *take_profile_setting(struct s3_profile *p, struct bytes line)
{
	struct bytes name, value;
	size_t size = 0;

	while (size < line.size && line.data[size] != '=' && line.data[size] != ':')
		size++;
	if (size == 0 || size == line.size)
		return "is not NAME = VALUE";
	name = skip_leading_word(bytes_of(line.data, size), "export ");
	value = encoding_strip(bytes_of(line.data + size + 1, line.size - size - 1));
	for (size_t i = 0; i < SETTINGS && name.size > 0; i++) {
		const struct s3_setting *s = &s3_settings[i];

		if (text_is(name, s->name) || text_is(name, s->variables[0]) ||
		    text_is(name, s->variables[1])) {
			set_profile_field(field_of_profile(p, i), value);
			return NULL;
		}
	}
	return may_mean_endpoint(name, value) ? "has an address, so it must say endpoint_url" : NULL;
}

static bool read_profile_file(struct s3_profile *p, const char *text, struct buf *why)
{
	const struct bytes wanted = choose_profile(text);
	struct bytes section = wanted;

	for (unsigned number = 1; *text != '\0'; number++) {
		const struct bytes line = take_profile_line(&text);
		const char *problem;

		if (line.size == 0 || is_profile_heading(line, &section) || !bytes_equal(section, wanted))
			continue;
		if ((problem = take_profile_setting(p, line)) != NULL) {
			buf_printf(why, "line %u %s", number, problem);
			return false;
		}
	}
	return true;
}

static void read_profile_variables(struct s3_profile *p)
{
	for (size_t i = p->key_id != NULL || p->secret != NULL ? KEY_SETTINGS : 0; i < SETTINGS; i++)
		for (size_t n = 0; n < 2 && *field_of_profile(p, i) == NULL; n++) {
			const char *value = getenv(s3_settings[i].variables[n]);

			if (value != NULL)
				set_profile_field(field_of_profile(p, i), bytes_text(value));
		}
	if (p->region == NULL)
		p->region = xstrdup("us-east-1");
	/* These are the words of s3cmd. */
	if (p->encryption != NULL && strcasecmp(p->encryption, "true") == 0)
		set_profile_field(&p->encryption, bytes_text("AES256"));
	else if (p->encryption != NULL && strcasecmp(p->encryption, "false") == 0)
		set_profile_field(&p->encryption, bytes_text(""));
}

/* Is it absent, or printable ASCII without blanks and these characters? */
static bool is_word_without(const char *text, const char *characters)
{
	for (; text != NULL && *text != '\0'; text++)
		if (*text <= ' ' || *text > '~' || strchr(characters, *text) != NULL)
			return false;
	return true;
}

static const char *find_profile_problem(const struct s3_profile *p)
{
	if (p->key_id == NULL)
		return "there is no aws_access_key_id, neither in the file's profile nor in "
		       "AWS_ACCESS_KEY_ID";
	if (p->secret == NULL)
		return "there is a key id, but no aws_secret_access_key beside it";
	if (!is_word_without(p->key_id, "") || !is_word_without(p->token, ""))
		return "aws_access_key_id and aws_session_token must be ASCII without blanks";
	if (!is_word_without(p->region, ":/@?#.") || strlen(p->region) > REGION_BYTES_MAX)
		return "region must be a name like eu-central-1";
	if (p->endpoint != NULL &&
	    (!is_word_without(p->endpoint, "@?#") || (strncasecmp(p->endpoint, "https://", 8) != 0 &&
							 strncasecmp(p->endpoint, "http://", 7) != 0)))
		return "endpoint_url must be https://HOST[:PORT] or http://HOST[:PORT]";
	if (p->addressing != NULL && strcasecmp(p->addressing, "auto") != 0 &&
	    strcasecmp(p->addressing, "path") != 0 && strcasecmp(p->addressing, "virtual") != 0)
		return "addressing_style must be auto, path or virtual";
	if (p->encryption != NULL && strcmp(p->encryption, "AES256") != 0 &&
	    strcmp(p->encryption, "aws:kms") != 0 && strcmp(p->encryption, "aws:kms:dsse") != 0)
		return "server_side_encryption must be AES256, aws:kms or aws:kms:dsse";
	if (!is_word_without(p->kms_key, ""))
		return "sse_kms_key_id must be ASCII without blanks";
	if (p->kms_key != NULL && p->encryption != NULL && strcmp(p->encryption, "AES256") == 0)
		return "sse_kms_key_id needs server_side_encryption = aws:kms";
	return NULL;
}

struct s3_profile *s3_profile_read(struct bytes file, struct buf *why)
{
	struct s3_profile *p = xcalloc(1, sizeof(*p));
	struct buf text = { 0 };
	const char *problem = "";

	if (encoding_read_lines(file, &text, why) && read_profile_file(p, buf_text(&text), why)) {
		read_profile_variables(p);
		problem = find_profile_problem(p);
	}
	if (text.size > 0)
		explicit_bzero(text.data, text.size);
	buf_free(&text);
	if (problem == NULL)
		return p;
	buf_append_text(why, problem);
	s3_profile_free(p);
	return NULL;
}

void s3_profile_free(struct s3_profile *p)
{
	for (size_t i = 0; p != NULL && i < SETTINGS; i++)
		set_profile_field(field_of_profile(p, i), bytes_text(""));
	free(p);
}

void s3_profile_unset_variables(void)
{
	for (size_t i = 0; i < SETTINGS; i++) {
		unsetenv(s3_settings[i].variables[0]);
		unsetenv(s3_settings[i].variables[1]);
	}
}
