#include "ctl/setup/uris.h"

#include <inttypes.h>

#include "common/random.h"
#include "ctl/io/output.h"

struct uri_search {
	struct path parent;
	const char *plain;
	bool is_found;
};

static char *read_client_uris(const char *folder)
{
	SCOPED_BUF certificate = files_read_pem(folder, client_pair.certificate);
	SCOPED_BUF list = { 0 };

	tls_put_uris(buf_bytes(&certificate), &list);
	return xstrdup(buf_text(&list));
}

static const char *find_plain_uri(const char *uris)
{
	const char *comma = strrchr(uris, ',');

	return comma != NULL ? comma + 1 : uris;
}

static void on_searched_folder(void *arg, const char *name)
{
	struct uri_search *s = arg;
	SCOPED_TEXT uris = read_client_uris(path_join(s->parent.text, name).text);

	s->is_found |= strcmp(find_plain_uri(uris), s->plain) == 0;
}

/* Dates do not count, because a copy from before a renewal may outlast the certificate that is found here. */
bool uris_were_issued(const struct kit *k, const char *name, const char *plain)
{
	struct uri_search removed = { path_join(k->dir, CA_FOLDER), plain, false };
	struct uri_search renamed = { path_join(k->dir, "."), plain, false };

	files_visit(removed.parent.text, on_searched_folder, &removed);
	for (const struct holder *h = k->holders; h < k->holders + k->count; h++)
		if (strcmp(h->name, name) != 0)
			on_searched_folder(&renamed, h->name);
	return removed.is_found || renamed.is_found;
}

/* A renamed folder is still the same client. But a copy of another's folder is not, and neither is one from a foreign CA. */
static bool keeps_client_uris(
    const struct kit *k, const struct holder *h, const char *folder, const char *uris)
{
	const char *name = find_plain_uri(uris);
	char *original;
	bool is_copy;

	if (!bytes_begins(bytes_text(name), bytes_text(KIT_CLIENT_URI)))
		return false;
	name += strlen(KIT_CLIENT_URI);
	original = read_client_uris(path_join(k->dir, name).text);
	is_copy = strcmp(name, h->name) != 0 && strcmp(original, uris) == 0;
	free(original);
	return !is_copy && (certificate_is_signed(folder, client_pair.certificate,
				path_join(k->dir, CA_CURRENT).text, &clients_ca) ||
			       certificate_is_signed(folder, client_pair.certificate,
				   path_join(k->dir, CA_PREVIOUS).text, &clients_ca));
}

static char *make_client_uris(const struct kit *k, const char *name)
{
	char *plain = xasprintf(KIT_CLIENT_URI "%s", name);
	char *unique, *both;

	if (!uris_were_issued(k, name, plain))
		return plain;
	/* No name has a colon, so this is never the plain URI of another client. */
	unique = xasprintf("%s:%016" PRIx64, plain, random_secret());
	remark(
	    "warning: the name %s was issued before, so link only --certificate-name %s. The plain name %s "
	    "would make the removed certificate usable again",
	    name, unique, plain);
	both = xasprintf("%s,%s", unique, plain);
	free(unique);
	free(plain);
	return both;
}

char *uris_choose(const struct kit *k, const struct holder *h, const char *folder)
{
	char *uris;

	if (h->is_node)
		return xstrdup(KIT_NODE_URI);
	if (strcmp(h->name, KIT_ADMIN) == 0)
		return xstrdup(KIT_ADMIN_URI);
	uris = read_client_uris(folder);
	if (keeps_client_uris(k, h, folder, uris))
		return uris;
	free(uris);
	return make_client_uris(k, h->name);
}

char *uris_first(const struct kit *k, const char *name)
{
	char *uris = read_client_uris(path_join(k->dir, name).text);

	uris[strcspn(uris, ",")] = '\0';
	return uris;
}
