#define _GNU_SOURCE
#include "worker/standby/promoter.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/ipc/promotion.h"
#include "common/report/log.h"

static void hang_up_on_promoter(struct promoter *p)
{
	loop_io_free(p->client_io);
	close(p->client);
	p->asks = false;
	loop_io_read(p->listener_io, true);
}

static void on_promoter_readable(void *arg)
{
	struct promoter *p = arg;
	uint8_t request[2] = { 0 };

	if (recv(p->client, request, sizeof(request), 0) < 1) {
		hang_up_on_promoter(p);
		standby_withdraw(p->standby);
		return;
	}
	p->asks = true;
	p->hears_news = request[1] == 1;
	standby_promote(p->standby, request[0] == 1);
}

static void on_promoter_connects(void *arg)
{
	struct promoter *p = arg;

	if ((p->client = accept4(p->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)) == -1)
		return;
	loop_io_read(p->listener_io, false);
	p->client_io = loop_io_new(p->loop, p->client, on_promoter_readable, NULL, p);
}

void promoter_listen(struct promoter *p, struct loop *loop, const char *data, struct standby *standby)
{
	*p = (struct promoter){ .loop = loop, .standby = standby };
	if ((p->listener = promotion_open(data, true)) == -1)
		fatal(EX_CANTCREAT, "cannot listen on %s/" PROMOTION_SOCKET, data);
	p->listener_io = loop_io_new(p->loop, p->listener, on_promoter_connects, NULL, p);
}

static void send_to_promoter(const struct promoter *p, int status, const char *text)
{
	char reply[PROMOTION_REPLY_BYTES_MAX] = { (char)status };

	snprintf(reply + 1, sizeof(reply) - 1, "%s", text);
	send(p->client, reply, 1 + strlen(reply + 1), MSG_NOSIGNAL);
}

void promoter_tell(struct promoter *p, const char *text)
{
	if (p->asks && p->hears_news)
		send_to_promoter(p, PROMOTION_NEWS, text);
}

void promoter_reply(struct promoter *p, int status, const char *text)
{
	log_info("%s%s", status == EX_OK ? "" : "a promotion was refused: ", text);
	if (!p->asks)
		return;
	send_to_promoter(p, status, text);
	hang_up_on_promoter(p);
}
