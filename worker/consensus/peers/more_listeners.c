#include "worker/consensus/peers/more_listeners.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/net/addr.h"
#include "common/net/binding.h"
#include "common/report/log.h"

#define MORE_OPTION "[etcd] more_peer_listen"

struct more_listener {
	struct transport *transport;
	struct binding *binding;
	char *address;
	bool is_plain;
};

struct more_listeners {
	struct more_listener list[CONF_LISTENERS_MAX];
	size_t count;
};

/* A predecessor has given up [peer] listen by now, and so this port too. Nothing is gained by waiting for it. */
static int try_more_listener(void *arg, const struct address *a)
{
	const struct more_listener *m = arg;
	int fd;
	const int error = peer_listen(a, &fd);

	if (error == EADDRNOTAVAIL)
		return error;
	if (error == 0)
		peer_add_listener(m->transport, fd, m->is_plain);
	else
		log_warnx("cannot listen on %s (" MORE_OPTION
			  "), so other nodes must use another address: %s",
		    m->address, strerror(error));
	return 0;
}

static void on_more_listener_waits(void *arg, const char *what)
{
	(void)arg;
	(void)what;
}

static void end_more_listener(void *arg)
{
	struct more_listener *m = arg;

	binding_free(m->binding);
	m->binding = NULL;
}

struct more_listeners *more_listeners_open(struct loop *l, const struct conf *c, struct transport *t)
{
	static const struct binding_events events = {
		.attempt = try_more_listener,
		.waits = on_more_listener_waits,
		.over = end_more_listener,
	};
	struct more_listeners *all = xcalloc(1, sizeof(*all));
	struct endpoint e;

	for (struct bytes list = bytes_text(c->etcd_more_peer_listen); endpoint_next(&list, &e);) {
		struct more_listener *m = &all->list[all->count++];

		*m = (struct more_listener){ .transport = t,
			.address = bytes_dup_text(e.bare),
			.is_plain = e.kind == ENDPOINT_PLAIN };
		m->binding = binding_new(l, m->address, MORE_OPTION, &events, m);
	}
	return all;
}

void more_listeners_free(struct more_listeners *all)
{
	for (size_t i = 0; i < all->count; i++) {
		binding_free(all->list[i].binding);
		free(all->list[i].address);
	}
	free(all);
}
