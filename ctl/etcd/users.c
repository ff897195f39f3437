#include "ctl/etcd/users.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "ctl/io/output.h"
#include "ctl/io/progress.h"
#include "worker/etcdfile/import_users.h"

#define ADVICE "create principals to replace them: holdfastctl access set --help"

struct etcd_users {
	struct file_work work;
	struct importer im;
	int fd;
	uint64_t bytes;
	struct progress_bar bar;
};

static void free_etcd_users(struct etcd_users *u)
{
	import_fini(&u->im);
	buf_free(&u->work.why);
	free(u);
}

static void on_listed_names(void *count, const void *message)
{
	*(size_t *)count += ((const Etcd__UsersResponse *)message)->n_users;
}

static void on_listed_etcd_roles(void *count, const void *message)
{
	*(size_t *)count += ((const Etcd__RolesResponse *)message)->n_roles;
}

static void on_snapshot_blob(void *arg, const void *message)
{
	const Etcd__SnapshotResponse *response = message;
	struct etcd_users *u = arg;

	work_write(&u->work, u->fd, field_bytes(response->blob));
	u->bytes += response->blob.len;
	u->bar.total = u->bytes + response->remaining_bytes;
	progress_bar_show(&u->bar, u->bytes, u->bytes);
}

struct etcd_users *etcd_users_fetch(struct etcd_client *client, const char *directory)
{
	struct etcd_users *u;
	size_t count = 0, roles = 0;
	enum err e = etcd_client_ask_once(client, METHOD_USERS, on_listed_names, &count);
	struct bolt db;

	if (e == ERR_OK && count == 0)
		e = etcd_client_ask_once(client, METHOD_ROLES, on_listed_etcd_roles, &roles);
	if (e != ERR_OK)
		remark("the backup lacks etcd's users and roles, which %s; " ADVICE,
		    e == ERR_FORBIDDEN ? "only root may count" : "etcd did not list");
	if (count == 0 && roles == 0)
		return NULL;
	u = xcalloc(1, sizeof(*u));
	u->im.work = &u->work;
	u->fd = work_open_temporary(&u->work, directory);
	/* The end of a stream always counts as a failure (rpc.h). Each response says how much remains. */
	(void)etcd_client_ask_once(client, METHOD_SNAPSHOT, on_snapshot_blob, u);
	if (u->bytes == 0 || u->bytes < u->bar.total)
		work_fail(&u->work, ERR_IO, "etcd did not send all of it");
	else if (bolt_open(&db, &u->work, u->fd))
		import_users(&u->im, &db);
	close(u->fd);
	output_live("");
	if (u->work.error == ERR_OK)
		return u;
	remark("the backup lacks etcd's %zu users and all roles, which can only be copied from its snapshot: "
	       "%s; " ADVICE,
	    count, buf_text(&u->work.why));
	free_etcd_users(u);
	return NULL;
}

void etcd_users_add(struct etcd_users *u, struct builder *b)
{
	if (u == NULL)
		return;
	u->im.builder = b;
	if (!import_write_users(&u->im, false))
		quit(EXIT_FAILED, "%s", buf_text(&u->work.why));
	if (principals_enforced(u->im.principals) != 0)
		remark("the backup has etcd's users and roles, but access control is off in it; after the "
		       "restore, run etcdctl auth enable");
	free_etcd_users(u);
}
