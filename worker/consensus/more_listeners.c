#include "worker/consensus/more_listeners.h"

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
	free(m->address);
	free(m);
}

void more_listeners_open(const struct worker *w, struct transport *t)
{
	static const struct binding_events events = {
		.attempt = try_more_listener,
		.waits = on_more_listener_waits,
		.over = end_more_listener,
	};
	struct endpoint e;

	for (struct bytes list = bytes_text(w->conf->etcd_more_peer_listen); endpoint_next(&list, &e);) {
		struct more_listener *m = xmalloc(sizeof(*m));

		*m = (struct more_listener){ .transport = t,
			.address = bytes_dup_text(e.bare),
			.is_plain = e.kind == ENDPOINT_PLAIN };
		m->binding = binding_new(w->loop, m->address, MORE_OPTION, &events, m);
	}
}
