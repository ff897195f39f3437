#include "daemon/credentials.h"

#include <ctype.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stddef.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/conf/conf_type.h"
#include "common/conf/etcd_mode.h"
#include "common/os/file.h"
#include "common/text/encoding.h"
#include "common/ipc/ipc.h"
#include "common/net/pem.h"
#include "common/random.h"
#include "common/text/hex.h"
#include "common/tls/tls.h"
#include "daemon/advertised.h"
#include "daemon/backup_check.h"
#include "daemon/self_signed.h"
#include "daemon/user.h"

#define DAY_S (24 * 60 * 60)
#define WARNING_S (14 * DAY_S)
#define DATE_BYTES 32
/* The rest of the message is for its other fields. */
#define CONFIGURATION_BYTES_MAX ((size_t)IPC_PAIR_BYTES_MAX - 1024)

static const struct certificate_option {
	const char *section, *name;
	size_t offset;
	bool own;
} certificates[METRIC_CELLS_CERTIFICATE] = {
#define CERTIFICATE(section, name, own) { #section, #name, offsetof(struct conf, section##_##name), own },
#include "common/report/certificate.def"
#undef CERTIFICATE
};

static const struct conf_file *certificate_file(const struct conf *c, const struct certificate_option *o)
{
	return (const struct conf_file *)((uintptr_t)c + o->offset);
}

static const char *date_text(time_t t, char out[static DATE_BYTES])
{
	struct tm tm;

	strftime(out, DATE_BYTES, "%Y-%m-%d %H:%M UTC", gmtime_r(&t, &tm));
	return out;
}

/* --- reading --- */

/* A lenient reader lets others read a key, as they can in a mounted Secret of Kubernetes, but not change it. */
static enum err read_credential(
    struct conf *c, const struct conf_option *o, size_t most, bool is_lenient, struct buf *reason)
{
	struct conf_file *f = conf_file_of(c, o);
	struct stat st;
	/* A named pipe would stop the supervisor. */
	const enum file_result result =
	    file_read(f->path, most, FILE_REGULAR | FILE_SECRET, &f->content, &st);
	enum err e = ERR_BAD_REQUEST;

	if (result == FILE_NOT_OPENED || result == FILE_FAILED) {
		if (errno == EACCES)
			e = ERR_PERMISSION;
		buf_printf(reason, "cannot read %s: %s", f->path, strerror(errno));
	} else if (result == FILE_IRREGULAR) {
		buf_printf(reason, "%s is not a regular file", f->path);
	} else if (strcmp(o->type, "key") == 0 && !etcd_mode_has(c, ETCD_MODE_READABLE_KEYS) &&
		   (is_lenient ? conf_file_writer(&st) == CONF_FILE_ANYBODY : !conf_file_is_private(&st))) {
		e = ERR_PERMISSION;
		buf_printf(reason, "other users have access to %s (mode %04o); run chmod 600 on it", f->path,
		    st.st_mode & 07777);
	} else if (result == FILE_TOO_LARGE) {
		buf_printf(reason,
		    "%s is too large: the limit for all keys and certificates together is %zu KiB", f->path,
		    CREDENTIALS_BYTES_MAX / 1024);
	} else {
		f->writer = conf_file_writer(&st);
		e = ERR_OK;
	}
	return e;
}

/* A new certificate that is not valid now would cut off a node that works. An unchanged one must not prevent other
 * changes. */
static enum err check_replacements(const struct conf *c, const struct conf *running, struct buf *why)
{
	char from[DATE_BYTES], until[DATE_BYTES];
	time_t now = time(NULL);

	for (size_t i = 0; i < METRIC_CELLS_CERTIFICATE; i++) {
		const struct certificate_option *o = &certificates[i];
		const struct conf_file *f = certificate_file(c, o), *old = certificate_file(running, o);
		const struct tls_validity v = tls_validity(f);

		if (o->own && !(self_signed_has(c, f) && tls_is_self_made(f)) && v.until != 0 &&
		    (now < v.from || now > v.until) &&
		    !bytes_equal(buf_bytes(&f->content), buf_bytes(&old->content)))
			return conf_refuse(c, why, o->section, o->name,
			    "%s is not currently valid; it is valid from %s to %s", f->path,
			    date_text(v.from, from), date_text(v.until, until));
	}
	return ERR_OK;
}

/* The token goes into a header. */
static bool read_node_token(struct bytes raw, struct buf *to, struct buf *why)
{
	if (!encoding_read_word(raw, to, why))
		return false;
	for (size_t i = 0; i < to->size; i++)
		if (!isalnum(to->data[i]) && to->data[i] != '_' && to->data[i] != '-') {
			buf_printf(why, "byte %zu of the word is not a letter, a digit, _ or -", i + 1);
			return false;
		}
	return true;
}

/* Replaces the content by its plain form, which is all that the workers and their libraries see. No message quotes it. */
static enum err clean_credential(struct conf *c, const struct conf_option *o, struct buf *why)
{
	struct conf_file *f = conf_file_of(c, o);
	SCOPED_BUF raw = f->content, reason = { 0 };
	/* The secret of an HMAC may be any bytes. */
	const bool may_be_secret = f == &c->access_login_key_file || f == &c->etcd_jwt_key_file;
	const char *problem = NULL;

	f->content = (struct buf){ 0 };
	buf_reserve(&f->content, 2 * raw.size + 2);
	if (f == &c->cluster_token_file) {
		if (!read_node_token(buf_bytes(&raw), &f->content, &reason))
			problem = "must hold one token and nothing else";
	} else if (f == &c->peer_secret_file || strcmp(o->section, "backup") == 0) {
		if (!encoding_read_lines(buf_bytes(&raw), &f->content, &reason))
			problem = "is not a text file";
	} else if (may_be_secret && !pem_is_meant(buf_bytes(&raw))) {
		buf_append(&f->content, buf_bytes(&raw));
	} else if (!pem_read(buf_bytes(&raw), &f->content, &reason)) {
		problem = "is not in PEM format, or is corrupt";
	} else if (may_be_secret && f->content.size == 0) {
		buf_append(&f->content, buf_bytes(&raw));
	}
	if (problem != NULL)
		buf_printf(why, "%s %s: %s", f->path, problem, buf_text(&reason));
	buf_wipe(&raw);
	return problem == NULL ? ERR_OK : ERR_BAD_REQUEST;
}

/* The workers get the configuration in one message. */
enum err credentials_check_size(const struct conf *c, struct buf *why)
{
	struct buf message = { 0 };
	size_t size;

	conf_encode(c, NULL, &message);
	size = message.size;
	buf_wipe(&message);
	buf_free(&message);
	if (size <= CONFIGURATION_BYTES_MAX)
		return ERR_OK;
	buf_printf(why, "the options and their files total %zu bytes, but the limit is %zu", size,
	    CONFIGURATION_BYTES_MAX);
	return ERR_BAD_REQUEST;
}

/* Like an expired certificate, a weak authority does not prevent a start: other ports and clients may still work. */
static enum err check_authorities(const struct conf *c, const struct conf *running, struct buf *why)
{
	for (size_t i = 0; i < METRIC_CELLS_CERTIFICATE; i++) {
		const struct certificate_option *o = &certificates[i];
		const struct conf_file *f = certificate_file(c, o);
		bool is_new = running != NULL && !bytes_equal(buf_bytes(&f->content),
						     buf_bytes(&certificate_file(running, o)->content));
		struct buf reason = { 0 };
		enum err e = ERR_OK;

		if (!o->own &&
		    !tls_authorities_suffice(
			f, f == &c->peer_tls_ca ? &c->peer_tls_certificate : NULL, &reason) &&
		    is_new)
			e = conf_refuse(c, why, o->section, o->name, "%s: %s", f->path, buf_text(&reason));
		else if (reason.size > 0)
			log_warnx("[%s] %s: %s: %s", o->section, o->name, f->path, buf_text(&reason));
		buf_free(&reason);
		if (e != ERR_OK)
			return e;
	}
	return ERR_OK;
}

/* etcd starts with any peer certificate, and the others may well trust one that this node would not. But a change must not cut
 * off a node that works. */
static enum err check_own_certificates(const struct conf *c, const struct conf *running, struct buf *why)
{
	SCOPED_BUF reason = { 0 }, before = { 0 };
	enum err e = tls_check_own_certificates(c, &reason);

	if (e != ERR_OK && etcd_mode_has(c, ETCD_MODE_DOUBTFUL_OWN_CERTIFICATE) &&
	    (running == NULL || !conf_has_peer_tls(running) ||
		tls_check_own_certificates(running, &before) != ERR_OK)) {
		log_warnx("%s", buf_text(&reason));
		e = ERR_OK;
	} else {
		buf_append(why, buf_bytes(&reason));
	}
	return e;
}

/* Unlike all other files, a revocation list is read by the workers. Without it they refuse every certificate. */
static enum err check_crl_access(
    const struct conf *c, const char *section, const char *path, const char *running_path, struct buf *why)
{
	struct user user;
	bool is_denied;

	if (path[0] == '\0' || getpwnam(c->node_user) == NULL || !(user = user_find(c->node_user)).drop)
		return ERR_OK;
	user_become(&user);
	is_denied = faccessat(AT_FDCWD, path, R_OK, AT_EACCESS) == -1 && errno == EACCES;
	user_return(&user);
	if (is_denied && strcmp(path, running_path) != 0)
		return conf_refuse(
		    c, why, section, "tls_crl", "the user %s cannot read %s", c->node_user, path);
	if (is_denied)
		log_warnx("[%s] tls_crl: the user %s cannot read %s", section, c->node_user, path);
	return ERR_OK;
}

void credentials_warn_of_names(const struct conf *c, const struct conf *running)
{
	const char *doubt = tls_doubt_own_names(c, running);

	if (doubt != NULL)
		log_warnx("other nodes may refuse this node's peer certificate, because %s", doubt);
}

/* What a start, a reload and a test check beyond credentials_check(). The poll would repeat the warnings for ever. */
static enum err check_configured(const struct conf *c, const struct conf *running, struct buf *why)
{
	const struct conf *before = running != NULL ? running : c;
	enum err e;

	if ((e = credentials_check(c, running, why)) != ERR_OK)
		return e;
	if (running != NULL)
		credentials_warn_of_names(c, running);
	e = check_crl_access(c, "http", c->http_tls_crl, before->http_tls_crl, why);
	return e != ERR_OK ? e : check_crl_access(c, "peer", c->peer_tls_crl, before->peer_tls_crl, why);
}

static enum err load_credential(
    struct conf *c, const struct conf_option *o, bool is_lenient, struct buf *reason)
{
	struct conf_file *f = conf_file_of(c, o);
	size_t left = CREDENTIALS_BYTES_MAX;
	const struct conf_option *other;
	enum err e;

	if (f->path[0] == '\0' || (self_signed_has(c, f) && access(f->path, F_OK) == -1 && errno == ENOENT))
		return ERR_OK;
	buf_clear(&f->content);
	for (size_t n = 0; (other = conf_option(n)) != NULL; n++)
		if (conf_file_of(c, other) != NULL)
			left -= MIN(left, conf_file_of(c, other)->content.size);
	e = read_credential(c, o, left, is_lenient, reason);
	return e != ERR_OK ? e : clean_credential(c, o, reason);
}

enum err credentials_read_file(struct conf *c, const struct conf_option *o, struct buf *reason)
{
	return load_credential(c, o, true, reason);
}

enum credential_kind { CREDENTIALS_PEM = 1, CREDENTIALS_OF_CLUSTER = 2, CREDENTIALS_OF_BACKUP = 4 };

static enum credential_kind kind_of_credential(struct conf *c, const struct conf_option *o)
{
	const struct conf_file *f = conf_file_of(c, o);

	if (f == &c->cluster_token_file || f == &c->peer_secret_file || f == &c->access_login_key_file ||
	    f == &c->etcd_jwt_key_file)
		return CREDENTIALS_OF_CLUSTER;
	return strcmp(o->section, "backup") == 0 ? CREDENTIALS_OF_BACKUP : CREDENTIALS_PEM;
}

static enum err read_credentials(struct conf *c, unsigned kinds, bool is_lenient, struct buf *why)
{
	const struct conf_option *o;
	SCOPED_BUF reason = { 0 };
	enum err e = ERR_OK;

	for (size_t n = 0; e == ERR_OK && (o = conf_option(n)) != NULL; n++)
		if (conf_file_of(c, o) != NULL && (kind_of_credential(c, o) & kinds) != 0 &&
		    (e = load_credential(c, o, is_lenient, &reason)) != ERR_OK)
			(void)conf_refuse(c, why, o->section, o->name, "%s", buf_text(&reason));
	return e;
}

enum err credentials_reread_pem(struct conf *c, struct buf *why)
{
	return read_credentials(c, CREDENTIALS_PEM, false, why);
}

enum err credentials_read_for_target(struct conf *c, const char *url, struct buf *why)
{
	const enum err e = read_credentials(c, CREDENTIALS_OF_BACKUP, true, why);

	return e != ERR_OK ? e : backup_check_files(c, url, why);
}

enum err credentials_check(const struct conf *c, const struct conf *running, struct buf *why)
{
	enum err e;

	if ((e = credentials_check_size(c, why)) != ERR_OK || (e = tls_check(c, why)) != ERR_OK ||
	    (e = check_own_certificates(c, running, why)) != ERR_OK ||
	    (e = backup_check_options(c, why)) != ERR_OK ||
	    (e = check_authorities(c, running, why)) != ERR_OK || running == NULL)
		return e;
	return check_replacements(c, running, why);
}

enum err credentials_read(struct conf *c, const struct conf *running, struct buf *why)
{
	enum err e = read_credentials(c, CREDENTIALS_PEM | CREDENTIALS_OF_CLUSTER, false, why);

	if (e == ERR_OK)
		e = self_signed_complete(c, true, why);
	advertised_settle(c);
	return e != ERR_OK ? e : check_configured(c, running, why);
}

enum err credentials_test(struct conf *c, struct buf *why)
{
	struct conf *running = conf_new();
	enum err e =
	    read_credentials(c, CREDENTIALS_PEM | CREDENTIALS_OF_CLUSTER | CREDENTIALS_OF_BACKUP, false, why);

	if (e == ERR_OK && (e = self_signed_complete(c, false, why)) == ERR_OK &&
	    (e = check_configured(c, running, why)) == ERR_OK)
		e = backup_check_files(c, backup_check_url(c), why);
	advertised_settle(c);
	conf_free(running);
	return e;
}

void credentials_settle_address(struct conf *c)
{
	const struct conf_type *type;
	SCOPED_BUF reason = { 0 };

	if (credentials_read_file(c, conf_find("http", "tls_certificate", &type), &reason) == ERR_OK)
		advertised_settle(c);
	buf_free(&c->http_tls_certificate.content);
}

/* --- expiry --- */

static void log_validity(const struct certificate_option *o, const char *path, struct tls_validity v)
{
	char date[DATE_BYTES];
	time_t now = time(NULL);

	if (now > v.until)
		log_errorx("a certificate in %s ([%s] %s) expired on %s; replace it, and reload the node",
		    path, o->section, o->name, date_text(v.until, date));
	else if (now < v.from)
		log_errorx("a certificate in %s ([%s] %s) is not valid before %s; check the clock", path,
		    o->section, o->name, date_text(v.from, date));
	else if (v.until - now <= WARNING_S)
		log_warnx("a certificate in %s ([%s] %s) expires on %s; replace it, and reload the node "
			  "days_left=%d",
		    path, o->section, o->name, date_text(v.until, date), (int)((v.until - now) / DAY_S));
}

void credentials_report(const struct conf *c, struct metrics *m)
{
	for (size_t i = 0; i < METRIC_CELLS_CERTIFICATE; i++) {
		const struct conf_file *f = certificate_file(c, &certificates[i]);
		const struct tls_validity v = tls_validity(f);

		metric_set(&m->certificate_expiry_time_seconds[i], v.until > 0 ? (uint64_t)v.until : 0);
		if (f->path[0] != '\0')
			log_validity(&certificates[i], f->path, v);
	}
	metric_set(m->advertised_address_uncovered, !advertised_check(c));
}

/* --- --make-secret --- */

void credentials_make_secret(const char *path)
{
	uint8_t secret[TLS_SECRET_BYTES];
	SCOPED_BUF line = { 0 };
	enum file_result result;

	random_secret_bytes(secret, sizeof(secret));
	hex_put(&line, bytes_of(secret, sizeof(secret)));
	buf_append_text(&line, "\n");
	result = file_write(path, FILE_NEW, buf_bytes(&line));
	if (result == FILE_NOT_OPENED && errno == EEXIST)
		errx(EX_CANTCREAT, "%s already exists and was not overwritten; choose another file", path);
	if (result != FILE_OK)
		err(EX_CANTCREAT, "cannot %s %s", result == FILE_NOT_OPENED ? "create" : "write", path);
	if (file_sync_name(path, FILE_ANY_FILESYSTEM | FILE_DROP_BOX) != FILE_OK) {
		unlink(path);
		err(EX_CANTCREAT, "cannot write %s", path);
	}
}
