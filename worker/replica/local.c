#include "worker/replica/local.h"

#include <stdlib.h>

#include "worker/kv/access/identify.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/admin/health.h"
#include "worker/replica/requests/admin/purges.h"
#include "worker/replica/snapshot/backup.h"

bool local_serves(enum request_kind kind)
{
	return kind == REQUEST_STATUS || kind == REQUEST_PROBE || kind == REQUEST_BACKUP ||
	       kind == REQUEST_HOT || kind == REQUEST_INSPECT || kind == REQUEST_PURGE ||
	       kind == REQUEST_DEFRAGMENT;
}

static void take_probe(struct replica *r, uint32_t client, uint64_t id, struct instant deadline)
{
	char *limit;

	if (health_count(r) < r->o.requests_max) {
		health_ask(r, client, id, deadline);
		return;
	}
	limit = xasprintf("%zu questions for the health of this node wait, the limit is %u ([limits] "
			  "requests); repeat it later",
	    health_count(r), (unsigned)r->o.requests_max);
	answer_at_turn_end(
	    r, &(struct prompt){ client, id, ERR_BUSY, .text = limit, .refused_by = LIMIT_REQUESTS });
	free(limit);
}

static void take_backup(struct replica *r, enum read_level level, uint32_t client, uint64_t id,
    struct bytes credential, struct instant deadline)
{
	const bool alone = formation_state(r) == FORMATION_ALONE;
	const char *why;
	enum err e = backup_ask(r, alone, level, client, id, credential, deadline, &why);

	if (e != ERR_OK)
		answer_at_turn_end(r, &(struct prompt){ client, id, e, .text = why,
					  .refused_by = e == ERR_BUSY ? LIMIT_ADMIN_JOBS : LIMIT_NONE });
}

/* A node that is cut off may not have heard that an admin was deleted. */
static bool is_surely_admin(struct replica *r, struct bytes credential)
{
	return gate_can_judge(r) && gate_is_current(r) && gate_judge_admin(r, credential) == ERR_OK;
}

static void take_status(
    struct replica *r, enum request_kind kind, uint32_t client, uint64_t id, struct bytes credential)
{
	struct prompt prompt = { .client = client, .id = id };

	principals_identify(r->principals, credential, &prompt.caller);
	if (kind == REQUEST_STATUS && r->env.findings != NULL)
		prompt.text = r->env.findings(r->env.arg, is_surely_admin(r, credential));
	answer_at_turn_end(r, &prompt);
}

void local_serve(struct replica *r, enum request_kind kind, enum read_level level, uint32_t client,
    uint64_t id, struct bytes credential, struct instant deadline)
{
	if (kind == REQUEST_PROBE)
		take_probe(r, client, id, deadline);
	else if (kind == REQUEST_BACKUP)
		take_backup(r, level, client, id, credential, deadline);
	else if (kind == REQUEST_PURGE || kind == REQUEST_DEFRAGMENT)
		purges_ask(r, client, id, kind == REQUEST_PURGE ? deadline : INSTANT_NEVER);
	else
		take_status(r, kind, client, id, credential);
}
