#include "worker/http/arrivals.h"

#include <stdlib.h>

struct arrival {
	TAILQ_ENTRY(arrival) link;
	struct arrivals *all;
	struct handshake *handshake;
	struct account *account;
	const struct service *service;
	struct instant since;
	struct source source;
	uint64_t listener;
};

static void forget_arrival(struct arrival *a)
{
	struct server_core *s = a->all->server;

	TAILQ_REMOVE(&a->all->list, a, link);
	core_disconnect(s, a->account, &a->source);
	free(a);
	s->arriving--;
	core_report_empty(s);
}

static void on_client_handshake(void *arg, struct byte_stream *stream, const char *problem)
{
	struct arrival *a = arg;
	struct arrivals *all = a->all;
	struct buf far = { 0 };

	if (stream != NULL)
		all->arrived(all->arg, stream, a->service, a->source, a->listener);
	else if (problem != NULL &&
		 log_limit_allows(&all->failures, loop_now(all->server->loop), LOG_LIMIT_CHANGES)) {
		source_put(&far, &a->source);
		log_info("rejected connection on client endpoint: the TLS handshake with the client at %s "
			 "failed: %s",
		    buf_text(&far), problem);
		buf_free(&far);
	}
	forget_arrival(a);
}

void arrivals_add(struct arrivals *all, int fd, struct tls *t, const struct service *service,
    struct source source, uint64_t listener)
{
	struct arrival *a = xmalloc(sizeof(*a));

	*a = (struct arrival){ .all = all,
		.service = service,
		.since = loop_now(all->server->loop),
		.source = source,
		.listener = listener };
	a->handshake = handshake_accept(all->handshakes, byte_stream_socket(fd), t, on_client_handshake, a);
	TAILQ_INSERT_TAIL(&all->list, a, link);
	a->account = account_connect(&all->server->accounts, &source);
	all->server->arriving++;
}

bool arrivals_drop_oldest(struct arrivals *all)
{
	struct arrival *a = TAILQ_FIRST(&all->list);

	if (a == NULL)
		return false;
	handshake_cancel(a->handshake);
	forget_arrival(a);
	return true;
}

void arrivals_check_timeouts(struct arrivals *all)
{
	struct server_core *s = all->server;
	const struct arrival *a;

	while ((a = TAILQ_FIRST(&all->list)) != NULL &&
	       instant_passed(instant_add(a->since, s->options.header), loop_now(s->loop))) {
		s->cut_off++;
		arrivals_drop_oldest(all);
	}
}

void arrivals_init(struct arrivals *all)
{
	all->handshakes = handshakes_new(all->server->loop);
	TAILQ_INIT(&all->list);
}

void arrivals_fini(struct arrivals *all)
{
	while (arrivals_drop_oldest(all))
		;
	handshakes_free(all->handshakes);
}
