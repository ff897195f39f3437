#include "daemon/self_signed.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/os/disk.h"
#include "common/tls/issue.h"
#include "common/tls/tls.h"

#define YEAR_DAYS 365

bool self_signed_has(const struct conf *c, const struct conf_file *f)
{
	return (c->http_tls_self_signed && (f == &c->http_tls_certificate || f == &c->http_tls_key)) ||
	       (c->peer_tls_self_signed && (f == &c->peer_tls_certificate || f == &c->peer_tls_key));
}

/* Without content it makes a directory. What root makes belongs to the owner of its parent, who may run etcd there again. */
static enum err save_in_parent(const char *path, const struct buf *content)
{
	SCOPED_TEXT for_parent = xstrdup(path), for_name = xstrdup(path);
	const char *parent = dirname(for_parent), *name = basename(for_name);
	struct disk *d = NULL;
	enum err e = ERR_OK;

	if (access(parent, F_OK) == -1 && errno == ENOENT && strcmp(parent, path) != 0)
		e = save_in_parent(parent, NULL);
	if (e == ERR_OK && (d = disk_posix_new_for_owner(parent)) == NULL)
		e = ERR_PERMISSION;
	if (e == ERR_OK)
		e = content == NULL ? disk_make_dir(d, name) : disk_replace(d, "", name, buf_bytes(content));
	disk_posix_free(d);
	return e;
}

struct signed_port {
	const char *section, *listen, *advertise;
	struct conf_file *certificate, *key;
};

/* Before a new key the certificate is removed, so a crash never leaves it beside another key. */
static enum err save_pair(const struct signed_port *p, bool is_key_new)
{
	enum err e = ERR_OK;

	if (is_key_new) {
		unlink(p->certificate->path);
		e = save_in_parent(p->key->path, &p->key->content);
	}
	if (e == ERR_OK && (e = save_in_parent(p->certificate->path, &p->certificate->content)) == ERR_OK)
		log_info("created the self-signed certificate %s", p->certificate->path);
	return e;
}

static enum err renew_pair(struct conf *c, const struct signed_port *p, bool saves, struct buf *why)
{
	const bool is_key_new = p->key->content.size == 0;
	char *endpoints = xasprintf("%s,%s", p->listen, p->advertise);
	bool is_made;
	enum err e;

	if (is_key_new)
		tls_make_key(&p->key->content);
	is_made = tls_make_self_signed(endpoints, (unsigned)c->etcd_self_signed_years * YEAR_DAYS,
	    buf_bytes(&p->key->content), &p->certificate->content);
	free(endpoints);
	if (!is_made)
		return conf_refuse(c, why, p->section, "tls_self_signed",
		    "%s has no private key that can sign without a passphrase", p->key->path);
	if (saves && (e = save_pair(p, is_key_new)) != ERR_OK)
		return conf_refuse(c, why, p->section, "tls_self_signed", "cannot write %s and its key: %s",
		    p->certificate->path, err_text(e));
	return ERR_OK;
}

static enum err complete_pair(struct conf *c, const struct signed_port *p, bool saves, struct buf *why)
{
	const bool has_key = p->key->content.size > 0;

	if (!self_signed_has(c, p->certificate))
		return ERR_OK;
	if (p->certificate->content.size > 0 && !tls_is_self_made(p->certificate))
		return has_key
			   ? ERR_OK
			   : conf_refuse(c, why, p->section, "tls_self_signed",
				 "%s is missing, and %s is not a certificate that this option may replace",
				 p->key->path, p->certificate->path);
	return has_key && tls_validity(p->certificate).until >= time(NULL) ? ERR_OK
									   : renew_pair(c, p, saves, why);
}

enum err self_signed_complete(struct conf *c, bool saves, struct buf *why)
{
	const struct signed_port http = { "http", c->http_listen, c->http_advertise, &c->http_tls_certificate,
		&c->http_tls_key };
	const struct signed_port peer = { "peer", c->peer_listen, c->peer_advertise, &c->peer_tls_certificate,
		&c->peer_tls_key };
	const enum err e = complete_pair(c, &http, saves, why);

	return e != ERR_OK ? e : complete_pair(c, &peer, saves, why);
}
