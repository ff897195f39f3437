#include "ctl/setup/folders.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/text/encoding.h"
#include "common/text/text.h"
#include "ctl/cli/options.h"
#include "ctl/io/output.h"
#include "ctl/setup/node_lists.h"
#include "ctl/setup/shared.h"
#include "ctl/setup/templates.h"
#include "ctl/setup/uris.h"

/* Apple's systems refuse a server whose certificate lasts longer than 825 days. A client's lasts as long as its CA: no node could
 * warn before it expires, and deleting its principal revokes it. */
#define NODE_DAYS 730
#define COMMON_NAME_BYTES_MOST 64

static void put_node_hosts(const struct kit *k, const struct holder *h, struct buf *to)
{
	buf_printf(to, "%s,", h->peer.host);
	if (strcmp(h->http.host, h->peer.host) != 0)
		buf_printf(to, "%s,", h->http.host);
	buf_append(to, buf_bytes(&k->names));
	/* For tools on the machine itself, and for tunnels. */
	buf_append_text(to, "localhost,127.0.0.1");
}

static bool takes_given_days(const struct holder *h)
{
	return option_given(OPT_DAYS) && (h->is_node || !option_given(OPT_NODES));
}

/* Returns 0 if the file is damaged. */
static uint64_t recall_days(const struct holder *h, const char *folder)
{
	uint64_t days = h->is_node ? NODE_DAYS : CA_DAYS;

	if (files_exist(folder, KIT_DAYS)) {
		SCOPED_BUF saved = files_read(folder, KIT_DAYS);

		if (!text_number(encoding_strip(buf_bytes(&saved)), &days))
			days = 0;
	}
	return MIN(days, CA_DAYS);
}

/* A short lifetime is kept in the folder, so that no later renewal prolongs it by accident. */
static uint64_t settle_days(const struct holder *h, const char *folder)
{
	uint64_t days;

	if (takes_given_days(h))
		files_write(folder, KIT_DAYS, bytes_text(option_text(OPT_DAYS)));
	if ((days = recall_days(h, folder)) == 0)
		quit(EXIT_FAILED, "%s does not contain a number of days; remove it, or give --days",
		    path_join(folder, KIT_DAYS).text);
	return days;
}

/* The common name is not the bare name, because that would sign a client in as etcd's user of that name. */
static struct buf sign_for_holder(const struct kit *k, const struct holder *h, const char *folder,
    const char *generation, struct bytes key, uint64_t days)
{
	char name[COMMON_NAME_BYTES_MOST + 1];
	SCOPED_TEXT uris = uris_choose(k, h, folder);
	struct tls_order order = { .purpose = PURPOSE_CLIENT, .common_name = name, .uris = uris, .key = key };
	SCOPED_BUF hosts = { 0 };

	snprintf(name, sizeof(name), "Holdfast %s %s", h->is_node ? "node" : "client", h->name);
	if (h->is_node) {
		put_node_hosts(k, h, &hosts);
		order.purpose = PURPOSE_NODE;
		order.hosts = buf_text(&hosts);
	}
	return authorities_sign(k->dir, generation, holder_ca(h), order, days);
}

/* A renewal changes one file, so no reader sees a key beside the wrong certificate. A new CA may be the answer to a theft, so it
 * brings new keys. The key is written first, and an interrupted command finds the old certificate and begins again. */
void folder_certify(const struct kit *k, const struct holder *h, const char *folder, const char *generation)
{
	const struct pair_names *own = holder_pair(h);
	const uint64_t days = settle_days(h, folder);
	SCOPED_BUF key = files_read_pem(folder, own->key);
	struct buf certificate = files_read_pem(folder, own->certificate);

	if (!tls_is_key_of(buf_bytes(&key), buf_bytes(&certificate)) ||
	    !certificate_is_signed(
		folder, own->certificate, path_join(k->dir, generation).text, holder_ca(h))) {
		tls_make_key(&key);
		files_write(folder, own->key, buf_bytes(&key));
	}
	buf_free(&certificate);
	certificate = sign_for_holder(k, h, folder, generation, buf_bytes(&key), days);
	files_write(folder, own->certificate, buf_bytes(&certificate));
	buf_free(&certificate);
}

static void report_lifetime(const char *name, uint64_t before, uint64_t after)
{
	if (before == 0)
		remark("the lifetime of %s is now %" PRIu64 " days", name, after);
	else if (after > before)
		remark("warning: the lifetime of %s grows from %" PRIu64 " to %" PRIu64 " days", name, before,
		    after);
	else if (after < before)
		remark(
		    "the lifetime of %s shrinks from %" PRIu64 " to %" PRIu64 " days", name, before, after);
}

void folder_renew(const struct kit *k, const struct holder *h)
{
	const struct path folder = path_join(k->dir, h->name);

	if (takes_given_days(h))
		report_lifetime(h->name, recall_days(h, folder.text), option_number(OPT_DAYS));
	folder_certify(k, h, folder.text, CA_CURRENT);
	if (files_exist(folder.text, KIT_DAYS) && files_exist(folder.text, KIT_TOKEN))
		remark("the token in %s is not renewed with the certificate; to change its expiry: "
		       "holdfastctl access token %s --keep --expires TIME",
		    path_join(folder.text, KIT_TOKEN).text, h->name);
}

bool folder_is_current(const struct kit *k, const struct holder *h)
{
	return certificate_is_signed(path_join(k->dir, h->name).text, holder_pair(h)->certificate,
	    path_join(k->dir, CA_CURRENT).text, holder_ca(h));
}

/* The HTTP port trusts both CAs, because a node that joins or repairs itself is a client there. The copy of the clients' CA alone
 * lets an operator go on who has lost the folder of the CAs. */
static void refresh_folder(const struct kit *k, const struct holder *h, const char *folder)
{
	SCOPED_BUF trusted = authorities_bundle(k->dir, &nodes_ca);
	SCOPED_BUF clients = authorities_bundle(k->dir, &clients_ca);

	files_write(folder, nodes_ca.certificate, buf_bytes(&trusted));
	if (h->is_node) {
		files_write(folder, clients_ca.certificate, buf_bytes(&clients));
		buf_append(&trusted, buf_bytes(&clients));
		files_write(folder, KIT_ALL_CAS, buf_bytes(&trusted));
		if (k->names.size > 0 || files_exist(folder, KIT_NAMES))
			files_write(folder, KIT_NAMES, buf_bytes(&k->names));
		shared_copy(k, h, folder);
	}
	node_lists_update(k, h, folder);
	templates_add_alerts(h, folder);
}

void folders_refresh(const struct kit *k)
{
	shared_check(k);
	for (const struct holder *h = k->holders; h < k->holders + k->count; h++)
		refresh_folder(k, h, path_join(k->dir, h->name).text);
}

void folder_create(const struct kit *k, const struct holder *h, bool founds)
{
	const struct path folder = path_join(k->dir, h->name);
	struct path staged;

	authorities_require(k->dir, CA_CURRENT, holder_ca(h));
	if (h->is_node)
		shared_check(k);
	staged = files_stage(folder.text);
	templates_write(k, h, staged.text, founds);
	refresh_folder(k, h, staged.text);
	folder_certify(k, h, staged.text, CA_CURRENT);
	/* The folder appears last, so that an interrupted command can be repeated. */
	if (h->is_node && !founds)
		for (const struct holder *other = k->holders; other < h; other++)
			refresh_folder(k, other, path_join(k->dir, other->name).text);
	files_rename(staged.text, folder.text);
}

static void print_node_installation(const struct kit *k, const struct holder *h)
{
	const struct path folder = path_join(k->dir, h->name);
	const struct host_port target = hosts_add_port(h->name, "");

	if (addr_is_loopback(&h->peer))
		printf("  holdfastd -c %s &    # or restart it, if it is running\n",
		    path_quote(path_join(folder.text, KIT_NODE_CONF).text).text);
	else
		printf("  scp -r %s %s && ssh -t %s 'sudo holdfastctl install %s && rm -r %s'\n",
		    path_quote(folder.text).text,
		    strchr(h->name, ':') != NULL ? path_quote(target.text).text : target.text, h->name,
		    h->name, h->name);
}

void folders_print_installation(const struct kit *k, const struct holder *only)
{
	for (const struct holder *h = k->holders; h < k->holders + k->count; h++)
		if (h->is_node && (only == NULL || h == only))
			print_node_installation(k, h);
}
