#include "daemon/preflight.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/conf/etcd_mode.h"
#include "common/net/addr.h"
#include "common/conf/conf_input.h"
#include "common/report/etcd_words.h"
#include "common/text/encoding.h"
#include "daemon/datadir.h"

static char *parent_of_path(const char *path)
{
	char *copy = xstrdup(path), *parent = xstrdup(dirname(copy));

	free(copy);
	return parent;
}

/* A start creates a missing directory, and its parents. */
static void check_creatable(const char *path, const char *what)
{
	char *at = xstrdup(path);
	struct stat st = { 0 };

	while (stat(at, &st) == -1 && errno == ENOENT && strcmp(at, ".") != 0) {
		char *parent = parent_of_path(at);

		free(at);
		at = parent;
	}
	if (access(at, W_OK | X_OK) == -1 && (errno == EACCES || errno == EROFS) && !S_ISREG(st.st_mode))
		log_warn("starting as this user would fail: cannot write to %s for the %s directory %s", at,
		    what, path);
	else if (!S_ISDIR(st.st_mode))
		fatalx(EX_CANTCREAT,
		    "cannot use the %s directory: %s is not a directory, or one of its parents is a file",
		    what, at);
	free(at);
}

static void check_ownership(const char *path, const char *what, const struct user *u)
{
	struct stat st;

	/* Root hands its own directories over. */
	if (u->drop && stat(path, &st) == 0 && st.st_uid != u->uid && st.st_uid != 0)
		fatalx(EX_CANTCREAT, "the %s directory %s belongs to user %s, not to [node] user", what, path,
		    user_name(st.st_uid));
}

static void check_socket_places(const struct conf *c, const char *listeners, const char *option)
{
	struct endpoint e;

	for (struct bytes list = bytes_text(listeners); endpoint_next(&list, &e);) {
		SCOPED_TEXT path = bytes_dup_text(e.bare), parent = parent_of_path(path);
		struct stat st;

		if (e.kind == ENDPOINT_UNIX && lstat(path, &st) == 0 && !S_ISSOCK(st.st_mode))
			fatalx(EX_TEMPFAIL, "cannot listen on %s (%s): another file has that name", path,
			    etcd_words_of(option).text);
		if (e.kind == ENDPOINT_UNIX && access(parent, F_OK) == -1 &&
		    strcmp(parent, c->node_run) != 0 && strcmp(parent, c->node_data) != 0)
			log_warn("startup would fail unless systemd creates %s for %s", parent,
			    etcd_words_of(option).text);
	}
}

/* A node starts without such a directory, and does not create it. */
static void check_output_directory(const char *path, const char *option, const char *harm)
{
	struct stat st;

	if (stat(path, &st) == 0 ? !S_ISDIR(st.st_mode) : errno == ENOENT || errno == ENOTDIR)
		log_warnx("%s: there is no directory %s, so %s", etcd_words_of(option).text, path, harm);
}

static void check_output_places(const struct conf *c)
{
	SCOPED_TEXT parent = parent_of_path(c->audit_file);

	if (c->audit_file[0] != '\0' && strcmp(parent, c->node_run) != 0 && strcmp(parent, c->node_data) != 0)
		check_output_directory(parent, "[audit] file",
		    c->audit_required ? "the node would refuse every write" : "the audit log would be lost");
	if (c->backup_directory[0] != '\0')
		check_output_directory(
		    c->backup_directory, "[backup] directory", "scheduled backups would fail");
	if (c->backup_target[0] == '/')
		check_output_directory(
		    c->backup_target, "[backup] target", "the continuous backup would fail");
}

static bool is_own_endpoint(const struct conf *c, struct bytes address)
{
	for (struct bytes list = bytes_text(c->http_listen), one; addr_next(&list, &one);)
		if (endpoint_same(address, one))
			return true;
	return endpoint_same(address, bytes_text(c->http_advertise));
}

/* Checks the settings of a node that has no cluster yet. */
static void check_joining(const struct conf *c)
{
	struct buf why = { 0 };
	bool others = false;

	if (c->cluster_join[0] == '\0')
		return;
	for (struct bytes list = bytes_text(c->cluster_join), one; addr_next(&list, &one);)
		others |= !is_own_endpoint(c, one);
	if (!others && !c->cluster_bootstrap)
		fatalx(EX_CONFIG, "[cluster] join lists only this node; list members of the cluster, or "
				  "start its first node once with --bootstrap");
	if (!encoding_check(bytes_text(c->node_id), 1, &why))
		fatalx(EX_CONFIG, "[node] id of a node that joins must be UTF-8");
}

static void check_stored_node(const struct conf *c)
{
	SCOPED_TEXT id = conf_input_stored_id(c->node_data);

	if (id != NULL && strcmp(id, c->node_id) != 0 && c->etcd_peer_urls[0] == '\0')
		fatalx(EX_CONFIG, "the data directory %s belongs to node %s, not to %s", c->node_data, id,
		    c->node_id);
	if (!conf_input_has_identity(c->node_data) && errno == ENOENT)
		check_joining(c);
}

/* Without [node] user, the service most likely runs as the owner of its data, whoever runs this test. */
static struct user likely_user(const struct conf *c)
{
	struct user u = user_of_node(c);
	struct stat st;

	if (!u.drop && !etcd_mode_has(c, ETCD_MODE_SHARED_DIRECTORY) && stat(c->node_data, &st) == 0 &&
	    st.st_uid != u.uid) {
		SCOPED_TEXT owner = user_name(u.uid = st.st_uid);

		log_warnx("the data directory %s belongs to user %s, so the node must run as that user",
		    c->node_data, owner);
	}
	return u;
}

void preflight_check(const struct conf *c)
{
	const struct user u = likely_user(c);

	check_creatable(c->node_data, "data");
	check_creatable(c->node_run, "run");
	check_ownership(c->node_data, "data", &u);
	check_ownership(c->node_run, "run", &u);
	datadir_check(c, &u);
	check_socket_places(c, c->http_listen, "[http] listen");
	check_socket_places(c, c->consul_listen, "[consul] listen");
	check_socket_places(c, c->metrics_listen, "[metrics] listen");
	check_output_places(c);
	check_stored_node(c);
}
