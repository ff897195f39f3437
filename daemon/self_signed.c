#include "daemon/self_signed.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/os/disk.h"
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
	char *for_parent = xstrdup(path), *for_name = xstrdup(path);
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
	free(for_parent);
	free(for_name);
	return e;
}

/* The certificate is removed first and written last, so a crash never leaves it beside another key. */
static enum err save_pair(const struct conf_file *certificate, const struct conf_file *key)
{
	enum err e;

	unlink(certificate->path);
	if ((e = save_in_parent(key->path, &key->content)) != ERR_OK ||
	    (e = save_in_parent(certificate->path, &certificate->content)) != ERR_OK)
		return e;
	log_info("made the self-signed certificate %s", certificate->path);
	return ERR_OK;
}

static bool is_pair_due(const struct conf_file *certificate, const struct conf_file *key)
{
	const time_t until = tls_validity(certificate).until;

	return certificate->content.size == 0 || key->content.size == 0 || (until != 0 && until < time(NULL));
}

enum err self_signed_complete(struct conf *c, bool saves, struct buf *why)
{
	const struct {
		const char *section, *listen, *advertise;
		struct conf_file *certificate, *key;
	} ports[] = {
		{ "http", c->http_listen, c->http_advertise, &c->http_tls_certificate, &c->http_tls_key },
		{ "peer", c->peer_listen, c->peer_advertise, &c->peer_tls_certificate, &c->peer_tls_key },
	};

	for (size_t i = 0; i < sizeof(ports) / sizeof(ports[0]); i++) {
		struct conf_file *certificate = ports[i].certificate, *key = ports[i].key;
		char *endpoints;
		enum err e;

		if (!self_signed_has(c, certificate) || !is_pair_due(certificate, key))
			continue;
		endpoints = xasprintf("%s,%s", ports[i].listen, ports[i].advertise);
		tls_make_self_signed(endpoints, (unsigned)c->etcd_self_signed_years * YEAR_DAYS,
		    &certificate->content, &key->content);
		free(endpoints);
		if (saves && (e = save_pair(certificate, key)) != ERR_OK)
			return conf_refuse(c, why, ports[i].section, "tls_self_signed",
			    "cannot write %s and its key: %s", certificate->path, err_text(e));
	}
	return ERR_OK;
}
