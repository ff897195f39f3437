#include "daemon/backup_check.h"

#include <stdlib.h>

#include "common/conf/etcd_mode.h"
#include "common/conf/s3_profile.h"
#include "common/conf/target_url.h"
#include "common/format/age_keys.h"
#include "common/text/encoding.h"

static bool is_good_target(const char *url, struct buf *problem)
{
	if (target_url_problem(url) != NULL)
		buf_append_text(problem, target_url_problem(url));
	else if (url[0] != '\0' && url[0] != '/' && !target_url_is_s3(url))
		buf_append_text(problem, "it must be an absolute path, or s3://BUCKET/PREFIX");
	return problem->size == 0;
}

/* Returns the name of the option that is wrong, or NULL. */
static const char *find_wrong_backup_option(const struct conf *c, struct buf *problem)
{
	struct age_keys keys;

	if (!is_good_target(c->backup_target, problem))
		return "target";
	if (!is_good_target(c->backup_follow, problem))
		return "follow";
	if (!age_parse_recipients(c->backup_recipients, &keys, problem))
		return "recipients";
	if (c->backup_encrypt_files && keys.count == 0)
		buf_append_text(problem, "it needs a public key in [backup] recipients");
	return problem->size == 0 ? NULL : "encrypt_files";
}

enum err backup_check_options(const struct conf *c, struct buf *why)
{
	SCOPED_BUF problem = { 0 };
	const char *name = find_wrong_backup_option(c, &problem);
	const enum err e =
	    name == NULL ? ERR_OK : conf_refuse(c, why, "backup", name, "%s", buf_text(&problem));

	if (e == ERR_OK && target_url_names_history(c->backup_target))
		log_warnx("[backup] target ends with the name of a history, so this cluster's files are "
			  "stored inside that generation and would be deleted with it; remove the name");
	return e;
}

const char *backup_check_url(const struct conf *c)
{
	return target_url_is_s3(c->backup_target) ? c->backup_target : c->backup_follow;
}

static bool is_good_s3_file(const struct conf_file *f, struct buf *reason)
{
	struct s3_profile *p = s3_profile_read(buf_bytes(&f->content), reason);
	bool is_good = p != NULL;

	/* A web identity of the environment would go to Amazon, before the file has named another server. */
	if (is_good && p->key_id == NULL && f->path[0] != '\0' &&
	    encoding_strip(buf_bytes(&f->content)).size == 0) {
		buf_printf(reason, "%s is empty", f->path);
		is_good = false;
	}
	s3_profile_free(p);
	return is_good;
}

bool backup_check_file(const struct conf *c, const struct conf_file *f, const char *url, struct buf *reason)
{
	struct age_keys keys;
	bool is_good;

	if (f == &c->backup_credentials_file)
		return !target_url_is_s3(url) || is_good_s3_file(f, reason);
	is_good = f->path[0] == '\0' || age_parse_identities(buf_bytes(&f->content), &keys, reason);
	explicit_bzero(&keys, sizeof(keys));
	return is_good;
}

/* The backup worker decides. This sees only the mode of a program that is named by its plain, full path. */
static void warn_of_open_program(const char *command)
{
	const char *word = command + strspn(command, " \t");
	SCOPED_TEXT program = bytes_dup_text(bytes_of(word, strcspn(word, " \t")));
	struct stat st;

	if (program[0] == '/' && stat(program, &st) == 0 && conf_file_writer(&st) == CONF_FILE_ANYBODY)
		log_warnx("credential_process will not be run, because other users can change %s; run chmod "
			  "go-w on it",
		    program);
}

void backup_check_warn(const struct conf *c, const struct conf_file *f, const char *url)
{
	struct s3_profile *p = NULL;
	SCOPED_BUF why = { 0 };
	struct stat st;

	if (!etcd_mode_has(c, ETCD_MODE_READABLE_KEYS) && stat(f->path, &st) == 0 &&
	    !conf_file_is_private(&st))
		log_warnx(
		    "other users can read %s (mode %04o); run chmod 600 on it", f->path, st.st_mode & 07777);
	if (f == &c->backup_credentials_file && target_url_is_s3(url))
		p = s3_profile_read(buf_bytes(&f->content), &why);
	if (p != NULL && p->warning != NULL)
		log_warnx("S3 credentials: %s", p->warning);
	if (p != NULL && p->process != NULL)
		warn_of_open_program(p->process);
	s3_profile_free(p);
}

enum err backup_check_files(const struct conf *c, const char *url, struct buf *why)
{
	SCOPED_BUF reason = { 0 };
	enum err e = ERR_OK;

	if (!backup_check_file(c, &c->backup_identity_file, url, &reason))
		e = conf_refuse(c, why, "backup", "identity_file", "%s", buf_text(&reason));
	else if (!backup_check_file(c, &c->backup_credentials_file, url, &reason))
		e = conf_refuse(c, why, "backup", "credentials_file", "%s", buf_text(&reason));
	backup_check_warn(c, &c->backup_identity_file, url);
	backup_check_warn(c, &c->backup_credentials_file, url);
	return e;
}
