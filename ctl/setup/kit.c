#include "ctl/setup/kit.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>

#include "ctl/cli/options.h"
#include "ctl/io/output.h"
#include "ctl/setup/node_conf.h"
#include "worker/kv/format/format.h"

/* With more, the certificate would be too large for a node's configuration. */
#define NAMES_BYTES_MOST 8192

const struct pair_names node_pair = { "node.crt", "node.key" };
const struct pair_names client_pair = { "client.crt", "client.key" };

static void take_further_names(struct kit *k, const char *list)
{
	for (struct addr a; hosts_take(&list, &a);)
		buf_printf(&k->names, "%s,", a.host);
	if (k->names.size > NAMES_BYTES_MOST)
		quit(EXIT_USAGE, "--names may have at most %d characters", NAMES_BYTES_MOST);
}

struct kit kit_new(const char *dir)
{
	const uint64_t days = option_number(OPT_DAYS);
	struct kit k = { .dir = dir };

	if (dir[0] == '\0')
		quit(EXIT_USAGE, "the name of the directory is empty");
	if (option_given(OPT_DAYS) && (days == 0 || days > CA_DAYS))
		quit(EXIT_USAGE, "--days must be from 1 to %d", CA_DAYS);
	if (option_given(OPT_NAMES))
		take_further_names(&k, option_text(OPT_NAMES));
	return k;
}

static void recall_further_names(struct kit *k, const char *folder)
{
	struct buf saved;

	if (option_given(OPT_NAMES) || k->names.size > 0 || !files_exist(folder, KIT_NAMES))
		return;
	saved = files_read(folder, KIT_NAMES);
	take_further_names(k, buf_text(&saved));
	buf_free(&saved);
}

static const struct holder *append_holder(struct kit *k, struct holder h)
{
	k->holders = xreallocarray(k->holders, k->count + 1, sizeof(h));
	k->holders[k->count] = h;
	k->node_count += h.is_node;
	return &k->holders[k->count++];
}

const struct holder *kit_add_node(
    struct kit *k, const struct addr *http, const struct addr *peer, bool is_standby)
{
	return append_holder(k, (struct holder){ .name = xstrdup(peer->host),
				    .is_node = true,
				    .is_standby = is_standby,
				    .http = *http,
				    .peer = *peer });
}

const struct holder *kit_add_client(struct kit *k, const char *name)
{
	return append_holder(k, (struct holder){ .name = xstrdup(name) });
}

/* A copy such as kv1.old is no node. */
static void read_node_folder(struct kit *k, const char *folder, const char *name)
{
	const struct path file = path_join(folder, KIT_NODE_CONF);
	struct conf *c = node_conf_own_options(folder);
	struct endpoint http;
	struct addr peer;

	if (!endpoint_parse(bytes_text(c->http_advertise), &http) ||
	    !addr_parse(bytes_text(c->peer_advertise), &peer))
		quit(EXIT_FAILED, "%s needs a host and a port in [http] advertise and in [peer] advertise",
		    file.text);
	if (strcmp(peer.host, name) == 0) {
		append_holder(k, (struct holder){ .name = xstrdup(name),
				     .is_node = true,
				     .is_standby = c->backup_follow[0] != '\0',
				     .http = http.addr,
				     .peer = peer });
		recall_further_names(k, folder);
	} else {
		remark(
		    "%s was skipped, because its [peer] advertise names another host, %s", folder, peer.host);
	}
	conf_free(c);
}

static void on_kit_folder(void *arg, const char *name)
{
	struct kit *k = arg;
	const struct path folder = path_join(k->dir, name);

	if (strcmp(name, KIT_SHARED) == 0)
		return;
	if (files_exist(folder.text, KIT_NODE_CONF) || files_exist(folder.text, node_pair.certificate))
		read_node_folder(k, folder.text, name);
	else if (kv_name_is_valid(bytes_text(name)) && (files_exist(folder.text, KIT_CLIENT_CONF) ||
							   files_exist(folder.text, client_pair.certificate)))
		kit_add_client(k, name);
}

struct kit kit_open(const char *dir)
{
	struct kit k = kit_new(dir);
	const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	files_require(fd != -1, "open the cluster's directory", dir);
	if (flock(fd, LOCK_EX | LOCK_NB) == -1 && errno == EWOULDBLOCK)
		quit(EXIT_FAILED, "another holdfastctl is already working in %s", dir);
	files_visit(dir, on_kit_folder, &k);
	if (k.count == 0 && !files_exist(dir, CA_FOLDER))
		quit(EXIT_FAILED,
		    "%s has no subdirectory " CA_FOLDER "; name the directory that holdfastctl init created",
		    dir);
	return k;
}

static void free_holder(const struct holder *h)
{
	free(h->name);
	free(h->zone);
	free(h->priority);
}

void kit_free(struct kit *k)
{
	for (size_t i = 0; i < k->count; i++)
		free_holder(&k->holders[i]);
	free(k->holders);
	buf_free(&k->names);
}

const struct holder *kit_find(const struct kit *k, const char *name)
{
	for (size_t i = 0; i < k->count; i++)
		if (strcmp(k->holders[i].name, name) == 0)
			return &k->holders[i];
	return NULL;
}

const struct holder *kit_must_find(const struct kit *k, const char *name)
{
	const struct holder *h = kit_find(k, name);

	if (h == NULL)
		quit(EXIT_ABSENT, "%s has no node or client \"%s\"; see: holdfastctl cert list %s", k->dir,
		    name, path_quote(k->dir).text);
	return h;
}

void kit_drop(struct kit *k, const struct holder *h)
{
	const size_t at = (size_t)(h - k->holders);

	k->node_count -= h->is_node;
	free_holder(h);
	memmove(&k->holders[at], h + 1, (--k->count - at) * sizeof(*h));
}

void kit_put_list(const struct kit *k, enum kit_list list, const struct holder *except, struct buf *to)
{
	const size_t start = to->size;

	for (const struct holder *h = k->holders; h < k->holders + k->count; h++) {
		if (!h->is_node || h == except ||
		    (h->is_standby && (list == KIT_ENDPOINTS || list == KIT_MEMBERS)))
			continue;
		buf_append_text(to, to->size > start ? ", " : "");
		if (list == KIT_MEMBERS)
			buf_printf(to, "%.*s=%s", CONF_ID_BYTES_MAX, h->name,
			    hosts_add_port(h->peer.host, h->peer.port).text);
		else
			buf_printf(to, list == KIT_TARGETS ? "\"%s\"" : "https://%s",
			    hosts_add_port(h->http.host, h->http.port).text);
	}
}
