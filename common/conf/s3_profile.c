#define _GNU_SOURCE /* memmem */
#include "common/conf/s3_profile.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/text/encoding.h"
#include "common/text/text.h"
#include "common/text/url.h"

#define REGION_BYTES_MAX 64 /* libcurl's limit */
#define AMAZON ".amazonaws.com"
#define MISNAMED_ADDRESS "has an address, so it must say endpoint_url"
#define IGNORED_ADDRESS " has an address that is ignored; if it is that of S3, set endpoint_url"
#define KEY_SOURCES "give keys, credential_process, or web_identity_token_file with role_arn"

static const struct s3_setting {
	size_t offset;
	const char *name, *variables[2];
} s3_settings[] = {
#define SETTING(field, name, variable, second)                                                               \
	{ offsetof(struct s3_profile, field), name, { variable, second } },
#include "common/conf/s3_profile.def"
#undef SETTING
};
#define SETTINGS countof(s3_settings)

/* The ways to keys that only AWS's own tools know. */
static const char *const unserved_settings[] = { "sso_session", "sso_start_url", "sso_account_id",
	"sso_role_name", "login_session", "source_profile", "credential_source",
	"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
	"AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE", NULL };
/* The names of other programs for the endpoint. */
static const char *const foreign_endpoint_variables[] = { "AWS_ENDPOINT", "AWS_ENDPOINT_S3",
	"AWS_S3_ENDPOINT", "AWS_S3_ENDPOINT_URL", "S3_ENDPOINT", "S3_ENDPOINT_URL", NULL };
/* Patterns of names whose value is a server, even if it is a bare word; and of names whose value is not the server of S3. */
static const char *const server_names[] = { "*endpoint", "*endpoint*url", "*endpoint*s3", "host", "*s3*host",
	"host*name", "host?base", "*url", "server", "address", NULL };
static const char *const other_server_names[] = { "sso_*", "*proxy*", "*ec2_metadata*", "*use_*_endpoint",
	"*_sts", "aws_container_*", "host_bucket", "credential_process", NULL };
/* Patterns of names whose server is that of S3. Other servers may belong to a program that shares the file. */
static const char *const s3_server_names[] = { "endpoint*", "*s3*", "aws?endpoint*", "*minio*", "host?base",
	"http", "https", NULL };

enum section_kind { SECTION_NONE, SECTION_PROFILE, SECTION_SERVICES, SECTION_OTHER };

/* A walk over the settings of a text, whose lines all end. Set `next`, and zero the rest. */
struct profile_line {
	const char *next;
	unsigned number;
	enum section_kind kind;
	struct bytes section;
	/* The "s3" of an earlier line "s3 =", to which this line belongs; or empty. */
	struct bytes service;
	size_t service_indent;
	/* All are empty for a heading. The name is empty if the line is not NAME = VALUE. */
	struct bytes text, name, value;
};

struct profile_reader {
	struct s3_profile *profile;
	const char *text;
	struct bytes wanted;
	/* Is the wanted profile there? It is if the file has no profiles. */
	bool has_profile;
	bool is_named, has_services, has_any_services, file_has_endpoint, file_has_keys;
	/* Does any profile have the setting `services`? */
	bool refers_to_services;
	/* The first of unserved_settings in the profile; or NULL. */
	const char *unserved;
	struct buf problem;
};

/* --- fields --- */

static char **field_of_profile(const struct s3_profile *p, size_t setting)
{
	return (char **)((uintptr_t)p + s3_settings[setting].offset);
}

static char **find_profile_field(const struct s3_profile *p, struct bytes name)
{
	for (size_t i = 0; i < SETTINGS && name.size > 0; i++)
		if (text_is(name, s3_settings[i].name) || text_is(name, s3_settings[i].variables[0]) ||
		    text_is(name, s3_settings[i].variables[1]))
			return field_of_profile(p, i);
	return NULL;
}

void s3_profile_set(char **field, struct bytes value)
{
	char *old = *field;

	*field = value.size > 0 ? bytes_dup_text(value) : NULL;
	if (old != NULL)
		explicit_bzero(old, strlen(old));
	free(old);
}

static struct bytes bytes_of_setting(const char *text)
{
	return bytes_text(text != NULL ? text : "");
}

static void default_profile_field(char **field, const char *value)
{
	if (*field == NULL)
		s3_profile_set(field, bytes_of_setting(value));
}

static struct bytes read_aws_variable(const char *name)
{
	return encoding_strip(bytes_of_setting(getenv(name)));
}

/* Is it absent, or printable ASCII without blanks and these characters? */
static bool is_word_without(const char *text, const char *characters)
{
	for (; text != NULL && *text != '\0'; text++)
		if (*text <= ' ' || *text > '~' || strchr(characters, *text) != NULL)
			return false;
	return true;
}

/* --- lines --- */

static bool skip_leading_word(struct bytes *text, const char *word)
{
	const size_t size = strlen(word);
	const bool is_there =
	    bytes_begins(*text, bytes_text(word)) && (text->size == size || isblank(text->data[size]));

	*text = encoding_strip(is_there ? bytes_from(*text, size) : *text);
	return is_there;
}

/* `text` follows a heading. */
static bool section_has_keys(const char *text)
{
	const char *key = strcasestr(text, "access_key"), *end = strstr(text, "\n[");

	return key != NULL && text[0] != '[' && (end == NULL || key < end);
}

static void take_profile_heading(struct profile_line *l, struct bytes heading)
{
	l->section = encoding_strip(heading);
	l->service = l->text = (struct bytes){ 0 };
	l->kind = skip_leading_word(&l->section, "services")      ? SECTION_SERVICES
		  : skip_leading_word(&l->section, "sso-session") ? SECTION_OTHER
								  : SECTION_PROFILE;
	if (l->kind != SECTION_PROFILE && l->section.size == 0 && section_has_keys(l->next)) {
		l->kind = SECTION_PROFILE;
		l->section = encoding_strip(heading);
	} else if (l->kind == SECTION_PROFILE && !text_is(l->section, "profile"))
		skip_leading_word(&l->section, "profile");
}

static void split_profile_line(struct profile_line *l, size_t indent)
{
	size_t size = 0;

	while (size < l->text.size && l->text.data[size] != '=' && l->text.data[size] != ':')
		size++;
	if (size == l->text.size)
		return;
	l->name = bytes_of(l->text.data, size);
	skip_leading_word(&l->name, "export");
	l->value = encoding_strip(bytes_from(l->text, size + 1));
	/* In [services] every setting belongs to a service, even if it has lost its indentation. */
	if (l->kind != SECTION_SERVICES && indent <= l->service_indent)
		l->service = (struct bytes){ 0 };
	if (l->value.size == 0 && (l->service.size == 0 || indent <= l->service_indent)) {
		l->service = l->name;
		l->service_indent = indent;
	}
}

/* Moves on to the next line that has more than a comment. */
static bool take_profile_line(struct profile_line *l)
{
	const char *line;

	do {
		size_t size = 0;

		if (*(line = l->next) == '\0')
			return false;
		while (line[size] != '\n' &&
		       (strchr("#;", line[size]) == NULL || (size > 0 && !isblank(line[size - 1]))))
			size++;
		l->next += strcspn(line, "\n") + 1;
		l->number++;
		l->text = encoding_strip(bytes_of(line, size));
	} while (l->text.size == 0);
	l->name = l->value = (struct bytes){ 0 };
	if (l->text.size >= 2 && l->text.data[0] == '[' && l->text.data[l->text.size - 1] == ']')
		take_profile_heading(l, bytes_of(l->text.data + 1, l->text.size - 2));
	else
		split_profile_line(l, strspn(line, " \t"));
	return true;
}

/* A command has quotes of its own, so it needs the rest of the line as it stands. */
static struct bytes command_of_line(const struct profile_line *l)
{
	const char *command = strpbrk((const char *)l->name.data, "=:") + 1;

	return l->value.size > 0 ? bytes_of(command, (size_t)(l->next - 1 - command)) : l->value;
}

static bool matches_any_pattern(struct bytes name, const char *const *patterns)
{
	char *text = bytes_dup_text(name);

	while (*patterns != NULL && fnmatch(*patterns, text, FNM_CASEFOLD) != 0)
		patterns++;
	free(text);
	return *patterns != NULL;
}

static bool is_http_url(const char *url)
{
	return strncasecmp(url, "https://", 8) == 0 || strncasecmp(url, "http://", 7) == 0;
}

/* As in s3://bucket/x or postgres://db. After the name `endpoint`, it is a mistyped http. */
static bool has_other_scheme(const struct profile_line *l)
{
	static const char *const urls[] = { "*://*", NULL };
	static const char *const ours[] = { "*http://*", "*https://*", NULL };

	return matches_any_pattern(l->text, urls) && !matches_any_pattern(l->text, ours) &&
	       !text_is(l->name, "endpoint");
}

static bool has_address(const struct profile_line *l)
{
	static const char *const forms[] = { "*://*", "*[a-z0-9.]:[0-9]*[0-9]", "*]:[0-9]*", NULL };
	static const char *const no_forms[] = { "*arn:*", "*_seconds:*", "max_*",
		"*[0-9]:[0-9][0-9]:[0-9][0-9]*", "* [0-9]:[0-5][0-9]", "* [0-2][0-9]:[0-5][0-9]", NULL };

	return l->value.size > 0 && !matches_any_pattern(l->name, other_server_names) &&
	       !has_other_scheme(l) &&
	       (matches_any_pattern(l->name, server_names) ||
		   (matches_any_pattern(l->text, forms) && !matches_any_pattern(l->text, no_forms)));
}

/* --- the file --- */

static bool refuse_profile_line(struct profile_reader *r, const struct profile_line *l, const char *problem)
{
	buf_printf(&r->problem, "line %u %s", l->number, problem);
	return false;
}

static void warn_of_profile(struct s3_profile *p, const char *subject, const char *rest)
{
	if (p->warning == NULL)
		p->warning = xasprintf("%s%s", subject, rest);
}

static void choose_profile(struct profile_reader *r)
{
	struct bytes only = { 0 };

	for (struct profile_line l = { .next = r->text }; take_profile_line(&l);) {
		r->refers_to_services |= text_is(l.name, "services") && l.value.size > 0;
		r->has_any_services |= l.kind == SECTION_SERVICES;
		if (l.kind != SECTION_PROFILE)
			continue;
		r->profile->has_others |= only.size > 0 && !bytes_equal(only, l.section);
		only = l.section;
	}
	r->wanted = read_aws_variable("AWS_PROFILE");
	r->has_profile = only.size == 0;
	if (!(r->is_named = r->wanted.size > 0))
		r->wanted = r->profile->has_others ? bytes_text("default") : only;
}

static bool is_in_wanted_profile(const struct profile_reader *r, const struct profile_line *l)
{
	return l->kind == SECTION_NONE || (l->kind == SECTION_PROFILE && bytes_equal(l->section, r->wanted));
}

static bool is_in_wanted_services(const struct profile_reader *r, const struct profile_line *l)
{
	return l->kind == SECTION_SERVICES && bytes_equal(l->section, bytes_of_setting(r->profile->services));
}

/* Returns the field for a line "endpoint_url" below "s3 =" or "sts =", and else NULL. */
static char **find_service_endpoint(struct s3_profile *p, const struct profile_line *l)
{
	if (!text_is(l->name, "endpoint_url"))
		return NULL;
	return text_is(l->service, "s3")    ? &p->endpoint
	       : text_is(l->service, "sts") ? &p->sts_endpoint
					    : NULL;
}

static bool take_profile_setting(struct profile_reader *r, const struct profile_line *l)
{
	char **field = find_service_endpoint(r->profile, l);

	if (l->name.size == 0)
		return refuse_profile_line(r, l, "is not NAME = VALUE");
	if (field != NULL || (field = find_profile_field(r->profile, l->name)) != NULL) {
		s3_profile_set(field, field == &r->profile->process ? command_of_line(l) : l->value);
		return true;
	}
	for (const char *const *name = unserved_settings; *name != NULL; name++)
		if (text_is(l->name, *name)) {
			r->unserved = r->unserved == NULL && l->value.size > 0 ? *name : r->unserved;
			return true;
		}
	if (text_is(l->name, "endpoint") || bytes_begins(l->value, bytes_text("http://")) ||
	    bytes_begins(l->value, bytes_text("https://")))
		return refuse_profile_line(r, l, MISNAMED_ADDRESS);
	return true;
}

static bool read_profile_file(struct profile_reader *r)
{
	struct s3_profile *p = r->profile;

	choose_profile(r);
	for (struct profile_line l = { .next = r->text }; take_profile_line(&l);) {
		if (encoding_begins_with_curly_quote(l.text) || encoding_begins_with_curly_quote(l.value) ||
		    encoding_begins_with_curly_quote(l.section))
			return refuse_profile_line(
			    r, &l, "has typographic quotation marks; use straight ones, or none");
		if (!is_in_wanted_profile(r, &l))
			continue;
		r->has_profile |= l.kind == SECTION_PROFILE || !r->is_named;
		if (l.text.size > 0 && !take_profile_setting(r, &l))
			return false;
	}
	for (struct profile_line l = { .next = r->text }; take_profile_line(&l);) {
		if (!is_in_wanted_services(r, &l))
			continue;
		r->has_services |= l.value.size > 0;
		if (find_service_endpoint(p, &l) != NULL)
			s3_profile_set(find_service_endpoint(p, &l), l.value);
		else if (l.text.size > 0 && l.name.size == 0)
			return refuse_profile_line(r, &l, "is not NAME = VALUE");
	}
	default_profile_field(&p->endpoint, p->any_endpoint);
	r->file_has_endpoint = p->endpoint != NULL;
	r->file_has_keys = p->key_id != NULL || p->process != NULL || p->token_file != NULL;
	return true;
}

static void read_profile_variables(struct s3_profile *p)
{
	const bool has_keys = p->key_id != NULL || p->secret != NULL;
	const bool has_command = p->process != NULL && p->token_file == NULL;

	for (size_t i = 0; i < SETTINGS; i++) {
		char **field = field_of_profile(p, i);

		if ((has_keys && (field == &p->key_id || field == &p->secret || field == &p->token)) ||
		    (has_command && (field == &p->token_file || field == &p->role)))
			continue;
		for (size_t n = 0; n < 2 && *field == NULL; n++)
			s3_profile_set(field, read_aws_variable(s3_settings[i].variables[n]));
	}
	default_profile_field(&p->endpoint, p->any_endpoint);
	default_profile_field(&p->sts_endpoint, p->any_endpoint);
	default_profile_field(&p->region, "us-east-1");
}

/* Earlier versions ignore these settings, so a wrong one is only a warning. "true" and "false" are the words of s3cmd. */
static void choose_encryption(struct s3_profile *p)
{
	static const char *const words[][2] = { { "aes256", "AES256" }, { "true", "AES256" },
		{ "aws:kms", "aws:kms" }, { "aws:kms:dsse", "aws:kms:dsse" }, { "false", "" }, { "none", "" },
		{ "", "" } };
	const char *chosen = NULL;

	for (size_t i = 0; i < countof(words); i++)
		if (text_is(bytes_of_setting(p->encryption), words[i][0]))
			chosen = words[i][1];
	if (chosen == NULL)
		warn_of_profile(
		    p, "server_side_encryption", " is ignored: it must be AES256, aws:kms or aws:kms:dsse");
	s3_profile_set(&p->encryption, bytes_of_setting(chosen));
	if (p->kms_key != NULL &&
	    (!is_word_without(p->kms_key, "") || text_is(bytes_of_setting(chosen), "AES256"))) {
		warn_of_profile(
		    p, "sse_kms_key_id", " is ignored: it must have no spaces, and needs aws:kms");
		s3_profile_set(&p->kms_key, bytes_text(""));
	}
}

/* --- addresses that are not used --- */

/* Returns HOST[:PORT]. */
static struct bytes server_of_address(struct bytes address)
{
	const uint8_t *slashes = memmem(address.data, address.size, "//", 2),
		      *end = address.data + address.size;
	const uint8_t *host = slashes != NULL ? slashes + 2 : address.data;
	const uint8_t *path = memchr(host, '/', (size_t)(end - host));

	return bytes_of(host, (size_t)((path != NULL ? path : end) - host));
}

static bool is_address_in_use(const struct s3_profile *p, struct bytes address)
{
	if (p->endpoint == NULL)
		return bytes_contain(address, bytes_text(AMAZON));
	return bytes_equal(server_of_address(bytes_text(p->endpoint)), server_of_address(address));
}

/* Returns why the line's address is not used, if it may be meant for S3. Else NULL. */
static const char *explain_unused_address(const struct profile_reader *r, const struct profile_line *l)
{
	if (!has_address(l))
		return NULL;
	if (is_in_wanted_profile(r, l))
		return find_profile_field(r->profile, l->name) == NULL ? MISNAMED_ADDRESS : NULL;
	if (l->kind == SECTION_PROFILE && !r->has_profile)
		return r->is_named ? "has an address, but AWS_PROFILE names no section of the file"
				   : "has an address, but no section is [default]; set AWS_PROFILE";
	if (l->kind != SECTION_SERVICES || (l->service.size > 0 && !text_is(l->service, "s3")))
		return NULL;
	if (!is_in_wanted_services(r, l))
		return r->refers_to_services ? NULL : "has an address, but the profile lacks services = NAME";
	return find_service_endpoint(r->profile, l) == NULL ? MISNAMED_ADDRESS " below a line s3 =" : NULL;
}

static bool check_unused_line(struct profile_reader *r, const struct profile_line *l)
{
	const char *problem = explain_unused_address(r, l);
	char line[32];

	if (problem == NULL || is_address_in_use(r->profile, l->value))
		return true;
	if (l->kind == SECTION_SERVICES || matches_any_pattern(l->name, s3_server_names) ||
	    is_http_url((const char *)l->value.data))
		return refuse_profile_line(r, l, problem);
	snprintf(line, sizeof(line), "line %u", l->number);
	warn_of_profile(r->profile, line, IGNORED_ADDRESS);
	return true;
}

/* With an address that is passed over, the requests would go to Amazon, or to the server of some variable. So one that is
 * meant for S3 is refused. One that may belong to another program must not stop the backup, and gets a warning. */
static bool check_unused_addresses(struct profile_reader *r)
{
	struct s3_profile *p = r->profile;

	if (r->file_has_endpoint)
		return true;
	for (struct profile_line l = { .next = r->text }; take_profile_line(&l);)
		if (!check_unused_line(r, &l))
			return false;
	if (p->services != NULL && !r->has_any_services) {
		warn_of_profile(
		    p, "services", " is ignored, because the file has no section [services NAME]");
	} else if (p->services != NULL && !r->has_services) {
		buf_append_text(&r->problem, "services names no section [services NAME] with a setting");
		return false;
	}
	for (const char *const *name = foreign_endpoint_variables; *name != NULL; name++) {
		const struct bytes address = read_aws_variable(*name);

		if (address.size == 0 || is_address_in_use(p, address))
			continue;
		if (p->endpoint == NULL && !r->file_has_keys) {
			buf_printf(
			    &r->problem, "%s has an address, so set AWS_ENDPOINT_URL or endpoint_url", *name);
			return false;
		}
		warn_of_profile(p, *name,
		    p->endpoint == NULL ? IGNORED_ADDRESS
					: " is ignored, because AWS_ENDPOINT_URL takes precedence");
	}
	return true;
}

/* --- keys --- */

static const char *find_unserved_variable(void)
{
	for (const char *const *name = unserved_settings; *name != NULL; name++)
		if (isupper(**name) && read_aws_variable(*name).size > 0)
			return *name;
	return NULL;
}

/* Leaves one source of keys in the profile. */
static bool choose_key_source(struct profile_reader *r)
{
	struct s3_profile *p = r->profile;
	const char *unserved = r->unserved != NULL                        ? r->unserved
			       : p->role != NULL && p->token_file == NULL ? "role_arn without a web identity"
									  : NULL;
	const char *other = p->token_file != NULL ? "the web identity"
			    : p->process != NULL  ? "credential_process"
						  : NULL;
	const char *lost = r->has_profile ? NULL
			   : r->is_named  ? "AWS_PROFILE names no section of the file"
					  : "the file has no section [default]";

	if (unserved == NULL && other == NULL)
		unserved = find_unserved_variable();
	if (lost != NULL)
		warn_of_profile(p, lost, ", so its profiles are ignored");
	if (p->key_id != NULL || p->secret != NULL) {
		if (unserved != NULL || other != NULL)
			warn_of_profile(
			    p, unserved != NULL ? unserved : other, " is ignored, because there are keys");
		s3_profile_set(&p->token_file, bytes_text(""));
	} else if (unserved != NULL) {
		buf_printf(&r->problem,
		    "%s is not supported, and there is no aws_access_key_id; " KEY_SOURCES, unserved);
	} else if (other == NULL) {
		buf_printf(&r->problem,
		    "there is no aws_access_key_id in the file's profile or in AWS_ACCESS_KEY_ID; %s",
		    lost != NULL ? lost : KEY_SOURCES);
	}
	if (p->key_id != NULL || p->token_file != NULL)
		s3_profile_set(&p->process, bytes_text(""));
	return r->problem.size == 0;
}

static bool is_endpoint_url(const char *url)
{
	return url == NULL ||
	       (is_word_without(url, "@?#") && is_http_url(url) && url_authority(bytes_text(url)).size > 0);
}

static const char *find_web_identity_problem(const struct s3_profile *p)
{
	if (p->role == NULL)
		return "there is a web_identity_token_file, but no role_arn";
	if (!is_endpoint_url(p->sts_endpoint))
		return "the STS endpoint must be https://HOST[:PORT] or http://HOST[:PORT]";
	/* The token is a secret, and may be meant for the other server alone. */
	if (p->sts_endpoint == NULL && p->endpoint != NULL && strstr(p->endpoint, AMAZON) == NULL)
		return "the S3 endpoint is not Amazon's, so set the STS endpoint too, for example in "
		       "AWS_ENDPOINT_URL_STS";
	return NULL;
}

static const char *find_profile_problem(const struct s3_profile *p)
{
	if (encoding_begins_with_curly_quote(bytes_of_setting(p->secret)))
		return "aws_secret_access_key " ENCODING_CURLY;
	if (p->key_id == NULL && p->secret != NULL)
		return "there is an aws_secret_access_key, but no aws_access_key_id";
	if (p->key_id != NULL && p->secret == NULL)
		return "there is a key id, but no aws_secret_access_key";
	if (!is_word_without(p->key_id, "") || !is_word_without(p->token, ""))
		return "aws_access_key_id and aws_session_token must be ASCII without spaces";
	if (!is_word_without(p->region, ":/@?#.") || strlen(p->region) > REGION_BYTES_MAX)
		return "region must be a name like eu-central-1";
	if (!is_endpoint_url(p->endpoint))
		return "endpoint_url must be https://HOST[:PORT] or http://HOST[:PORT]";
	if (p->addressing != NULL && strcasecmp(p->addressing, "auto") != 0 &&
	    strcasecmp(p->addressing, "path") != 0 && strcasecmp(p->addressing, "virtual") != 0)
		return "addressing_style must be auto, path or virtual";
	return p->token_file != NULL ? find_web_identity_problem(p) : NULL;
}

static bool complete_profile(struct profile_reader *r)
{
	const char *problem;

	read_profile_variables(r->profile);
	choose_encryption(r->profile);
	if (!check_unused_addresses(r) || !choose_key_source(r))
		return false;
	if ((problem = find_profile_problem(r->profile)) != NULL)
		buf_append_text(&r->problem, problem);
	return problem == NULL;
}

struct s3_profile *s3_profile_read(struct bytes file, struct buf *why)
{
	struct profile_reader r = { .profile = xcalloc(1, sizeof(*r.profile)) };
	struct buf text = { 0 };
	const bool is_text = encoding_read_lines(file, &text, &r.problem);

	r.text = buf_text(&text);
	if (!is_text || !read_profile_file(&r) || !complete_profile(&r)) {
		buf_append(why, buf_bytes(&r.problem));
		s3_profile_free(r.profile);
		r.profile = NULL;
	}
	buf_wipe(&text);
	buf_free(&text);
	buf_free(&r.problem);
	return r.profile;
}

struct s3_profile *s3_profile_copy(const struct s3_profile *p)
{
	struct s3_profile *copy = xcalloc(1, sizeof(*copy));

	for (size_t i = 0; i < SETTINGS; i++)
		default_profile_field(field_of_profile(copy, i), *field_of_profile(p, i));
	return copy;
}

bool s3_profile_set_keys(struct s3_profile *p, const char *key_id, const char *secret, const char *token)
{
	s3_profile_set(&p->key_id, bytes_of_setting(key_id));
	s3_profile_set(&p->secret, bytes_of_setting(secret));
	s3_profile_set(&p->token, bytes_of_setting(token));
	return p->key_id != NULL && p->secret != NULL && is_word_without(key_id, "") &&
	       is_word_without(token, "");
}

void s3_profile_free(struct s3_profile *p)
{
	if (p == NULL)
		return;
	for (size_t i = 0; i < SETTINGS; i++)
		s3_profile_set(field_of_profile(p, i), bytes_text(""));
	free(p->warning);
	free(p);
}

void s3_profile_unset_variables(void)
{
	for (size_t i = 0; i < SETTINGS; i++) {
		unsetenv(s3_settings[i].variables[0]);
		unsetenv(s3_settings[i].variables[1]);
	}
}
