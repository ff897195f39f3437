#include "common/report/log.h"
#include "worker/kv/kv.h"
#include "worker/offline/offline.h"

static void describe_first_admin(
    const struct offline *o, struct bytes name, struct bytes principal, struct buf *to)
{
	buf_clear(to);
	if (principal.size > 0)
		buf_printf(to, "the certificate name %.*s in [access] first_admin is now the admin %.*s",
		    (int)name.size, (const char *)name.data, (int)principal.size,
		    (const char *)principal.data);
	else
		buf_printf(to,
		    "the certificate name %.*s in [access] first_admin was skipped, because the old cluster "
		    "had revoked its permissions. If no admin can sign in, stop the node and run: holdfastd "
		    "--reset-access %s",
		    (int)name.size, (const char *)name.data, o->conf->node_data);
}

enum err offline_protect_state(const struct offline *o, struct kv *kv, struct buf *news)
{
	struct buf report = { 0 }, sentence = { 0 };
	const enum err e = kv_protect_move(kv, bytes_text(o->conf->access_first_admin), &report);

	for (struct reader r = reader_of(buf_bytes(&report)); e == ERR_OK && r.left > 0;) {
		const struct bytes name = wire_get_bytes(&r);

		describe_first_admin(o, name, wire_get_bytes(&r), &sentence);
		log_info("%s", buf_text(&sentence));
		if (news != NULL)
			wire_put_bytes(news, buf_bytes(&sentence));
	}
	buf_free(&report);
	buf_free(&sentence);
	return e;
}
