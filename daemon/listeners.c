#include "daemon/listeners.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/report/log.h"

/* Returns the listener with this address, or NULL. */
static struct listener *find_address(struct listeners *all, struct bytes where)
{
	for (size_t i = 0; i < all->count; i++)
		if (bytes_equal(bytes_text(all->list[i].where), where))
			return &all->list[i];
	return NULL;
}

static void list_addresses(struct listeners *all, const char *list, enum listener_use use)
{
	struct endpoint e;

	for (struct bytes rest = bytes_text(list); endpoint_next(&rest, &e);) {
		struct listener *l = find_address(all, e.bare);

		if (l == NULL) {
			l = &all->list[all->count++];
			*l = (struct listener){ .is_unix = e.kind == ENDPOINT_UNIX,
				.use = use,
				.where = bytes_dup_text(e.bare) };
		}
		l->takes_tls |= e.has_tls;
		l->takes_plain |= !e.has_tls;
	}
}

static bool has_room(const struct listeners *all)
{
	return all->passed + all->count * LISTEN_SOCKETS <= (size_t)LISTEN_MAX;
}

void listeners_init(struct listeners *all, const struct conf *c)
{
	size_t http = 0;

	all->passed = listen_take_over(all->sockets, &all->passed_consul);
	for (size_t i = 0; i < all->passed; i++) {
		bool consul = (all->passed_consul >> i & 1) != 0;

		http += !consul;
		if (listen_needs_tls(all->sockets[i], consul ? c->consul_listen : c->http_listen))
			all->passed_tls |= UINT64_C(1) << i;
	}
	if (http > 0)
		log_info("http clients are served on sockets passed by systemd sockets=%zu", http);
	else
		list_addresses(all, c->http_listen, FOR_HTTP);
	if (all->passed_consul != 0)
		log_info("Consul's clients are served on sockets passed by systemd sockets=%zu",
		    all->passed - http);
	else
		list_addresses(all, c->consul_listen, FOR_CONSUL);
	list_addresses(all, c->metrics_listen, FOR_METRICS);
	if (!has_room(all))
		fatalx(EX_CONFIG, "systemd passed %zu sockets, too many to also listen on %zu addresses",
		    all->passed, all->count);
}

static void close_listener(struct listener *l, const struct user *u)
{
	if (l->is_unix && l->fd_count > 0)
		listen_remove_unix(l->where, u);
	for (size_t i = 0; i < l->fd_count; i++) {
		/* Workers may still have the socket. This frees its port at once, and they stop watching it. */
		if (!l->is_unix)
			shutdown(l->fds[i], SHUT_RDWR);
		close(l->fds[i]);
	}
	free(l->where);
}

void listeners_fini(struct listeners *all, const struct user *u)
{
	for (size_t i = 0; i < all->count; i++)
		close_listener(&all->list[i], u);
	for (size_t i = 0; i < all->passed; i++)
		close(all->sockets[i]);
}

int listener_open(struct listener *l, const struct address *a, const struct user *u)
{
	int error = l->is_unix ? listen_open_unix(a, u, l->fds) : listen_open(a, l->fds);

	if (error == 0)
		l->fd_count = l->is_unix ? 1 : LISTEN_SOCKETS;
	return error;
}

/* --- a reload --- */

static bool has_port_of(const struct listeners *all, const struct addr *wanted)
{
	struct addr a;

	for (const struct listener *l = all->list; l < all->list + all->count; l++)
		if (l->use == FOR_CONSUL && !l->is_unix && addr_parse(bytes_text(l->where), &a) &&
		    addr_overlap(&a, wanted))
			return true;
	return false;
}

/* Returns NULL, or else what went wrong. */
static const char *open_at_once(struct listener *l, const struct listeners *old, const struct user *u)
{
	struct sockaddr_un un = { .sun_family = AF_UNIX };
	struct address a = { .size = sizeof(un) };
	struct addr addr;
	int error;

	if (l->is_unix) {
		memcpy(un.sun_path, l->where, strlen(l->where)); /* at most CONF_SOCKET_PATH_MAX */
		memcpy(&a.storage, &un, sizeof(un));
	} else if (!addr_parse(bytes_text(l->where), &addr) ||
		   addr_resolve(&addr, &a.storage, &a.size) != ERR_OK) {
		return "its name does not resolve";
	}
	if (l->is_unix || !has_port_of(old, &addr))
		error = listener_open(l, &a, u);
	else if ((error = listen_open_beside(&a, l->fds)) == 0)
		l->fd_count = LISTEN_SOCKETS;
	if (error == EADDRINUSE)
		return "it is in use by another process; stop that process, or choose another address";
	return error == 0 ? NULL : strerror(error);
}

/* Opens the listeners of `next` that `old` lacks. */
static enum err open_new_listeners(struct listeners *next, struct listeners *old, const struct conf *c,
    const struct user *u, struct buf *why)
{
	for (struct listener *l = next->list; l < next->list + next->count; l++) {
		const char *problem;

		if (find_address(old, bytes_text(l->where)) != NULL ||
		    (problem = open_at_once(l, old, u)) == NULL)
			continue;
		buf_clear(why);
		return conf_refuse(c, why, "consul", "listen", "cannot listen on %s: %s", l->where, problem);
	}
	return ERR_OK;
}

/* Moves the sockets of the addresses that stay to `next`, and closes the others. */
static void hand_over_sockets(struct listeners *old, struct listeners *next, const struct user *u)
{
	for (struct listener *l = old->list; l < old->list + old->count; l++) {
		struct listener *heir = find_address(next, bytes_text(l->where));

		if (heir != NULL) {
			memcpy(heir->fds, l->fds, sizeof(l->fds));
			heir->fd_count = l->fd_count;
			l->fd_count = 0;
		}
		close_listener(l, u);
	}
}

enum err listeners_follow(struct listeners *all, const struct conf *c, const struct user *u, struct buf *why)
{
	struct listeners next = *all;
	enum err e;

	next.count = 0;
	if (all->count > 0 && all->list[0].use == FOR_HTTP)
		list_addresses(&next, c->http_listen, FOR_HTTP);
	list_addresses(&next, c->consul_listen, FOR_CONSUL);
	list_addresses(&next, c->metrics_listen, FOR_METRICS);
	if (all->passed_consul != 0 || !has_room(&next)) {
		buf_clear(why);
		e = conf_refuse(c, why, "consul", "listen",
		    "this change needs a restart, because systemd passed sockets to the node");
	} else {
		e = open_new_listeners(&next, all, c, u, why);
	}
	if (e != ERR_OK) {
		for (size_t i = 0; i < next.count; i++)
			close_listener(&next.list[i], u);
		return e;
	}
	hand_over_sockets(all, &next, u);
	*all = next;
	return ERR_OK;
}

void listeners_publish(struct listeners *all, struct child_env *env)
{
	env->sockets = all->sockets;
	env->socket_count = all->passed;
	env->tls_sockets = all->passed_tls;
	env->plain_sockets = 0;
	env->consul_sockets = all->passed_consul;
	env->metrics_sockets = 0;
	for (const struct listener *l = all->list; l < all->list + all->count; l++)
		for (size_t i = 0; i < l->fd_count; i++) {
			env->tls_sockets |= (uint64_t)l->takes_tls << env->socket_count;
			env->plain_sockets |= (uint64_t)l->takes_plain << env->socket_count;
			env->consul_sockets |= (uint64_t)(l->use == FOR_CONSUL) << env->socket_count;
			env->metrics_sockets |= (uint64_t)(l->use == FOR_METRICS) << env->socket_count;
			all->sockets[env->socket_count++] = l->fds[i];
		}
}
