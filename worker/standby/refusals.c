#include "worker/standby/refusals.h"

#include <stdlib.h>

static void refuse_as_standby(void *arg, const struct ipc_request *m)
{
	const struct refusing_link *l = arg;

	ipc_send_answer(l->ipc, &(struct ipc_answer){ .id = m->id,
				    .error = ERR_STARTING,
				    .applied = APPLIED_NO,
				    .text = buf_bytes(&l->all->text) });
}

#define IGNORE(name)                                                                                         \
	static void ignore_##name(void *arg, const struct ipc_##name *m)                                     \
	{                                                                                                    \
		(void)arg;                                                                                   \
		(void)m;                                                                                     \
	}
IGNORE(cancel)
IGNORE(credit)
IGNORE(mark)
IGNORE(holds)

void refusals_listen(struct refusals *r, struct worker *w, uint64_t numbers)
{
	static const struct ipc_handlers handlers = { .request = refuse_as_standby,
		.cancel = ignore_cancel,
		.credit = ignore_credit,
		.mark = ignore_mark,
		.holds = ignore_holds };

	for (unsigned i = 0; i < REFUSALS_WORKERS; i++) {
		struct refusing_link *l = &r->links[i];
		char *path = conf_socket_path(w->conf, i);

		l->all = r;
		if ((numbers >> i & 1) == 0) {
			ipc_close(l->ipc);
			l->ipc = NULL;
		} else if (l->ipc == NULL) {
			worker_must(ipc_listen(&l->ipc, w->loop, path, w->generation, &handlers, l),
			    "listen for an http worker on", path);
		}
		free(path);
	}
}
