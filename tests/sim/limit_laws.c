#include "tests/sim/limit_laws.h"

#include <inttypes.h>

#include "common/limits/waits.h"
#include "common/net/flow.h"
#include "tests/sim/universe.h"
#include "worker/kv/access/identify.h"
#include "worker/replica/requests/reads/reads.h"
#include "worker/replica/requests/request.h"

/* Far below its limit, a replica's requests are added up at one in so many. */
#define SUMMED_REQUESTS 64

bool limit_laws_is_modest(enum limit which, uint64_t size, uint64_t held)
{
	return limit_rule_of(which).modest > 0 && held * limit_rule_of(which).modest < size;
}

uint64_t limit_laws_ceiling(enum limit which, uint64_t size)
{
	const uint64_t part = limit_rule_of(which).overdraft;

	return part == 0 ? size : (size * (part + 1) + part - 1) / part;
}

void limit_laws_check_verdict(
    struct universe *u, enum limit which, struct limit_use use, uint64_t more, bool is_admitted)
{
	const bool is_modest = limit_laws_is_modest(which, use.size, use.by_client);
	const uint64_t bound = is_modest ? limit_laws_ceiling(which, use.size) : use.size;

	if (is_admitted != (use.by_all + more <= bound))
		universe_fail(u,
		    "limit %s of %" PRIu64 ": %" PRIu64 " more are %s for a %s client, which has %" PRIu64
		    " of the %" PRIu64 " in use",
		    limit_name(which), use.size, more, is_admitted ? "admitted" : "refused",
		    is_modest ? "modest" : "greedy", use.by_client, use.by_all);
	u->deeds.cases[CASE_LIMIT_REFUSED] += !is_admitted;
	u->deeds.cases[CASE_LIMIT_OVERDRAWN] += is_admitted && use.by_all + more > use.size;
}

void limit_laws_check_sum(struct universe *u, enum limit which, uint64_t counted, uint64_t held)
{
	if (counted != held)
		universe_fail(u, "limit %s: an account or total has %" PRIu64 ", but %" PRIu64 " are held",
		    limit_name(which), counted, held);
}

/* --- the requests of a replica --- */

static struct limit_use add_up_requests(struct universe *u, const struct replica *r, uint64_t flow)
{
	struct limit_use requests = { r->o.requests_max, 0, 0 }, bytes = { 0 };
	const struct flow_account *account = NULL;

	for (int stage = 0; stage < STAGE_COUNT; stage++)
		for (const struct pending *p = pending_first(r->pendings, (enum stage)stage); p != NULL;
		    p = TAILQ_NEXT(p, in_stage)) {
			requests.by_all++;
			bytes.by_all += p->data->size;
			if (p->flow != flow)
				continue;
			account = p->account;
			requests.by_client++;
			bytes.by_client += p->data->size;
		}
	limit_laws_check_sum(u, LIMIT_REQUESTS, r->pendings->count, requests.by_all);
	limit_laws_check_sum(u, LIMIT_REQUEST_BYTES, r->pendings->bytes, bytes.by_all);
	if (account != NULL) {
		limit_laws_check_sum(u, LIMIT_REQUESTS, account->requests, requests.by_client);
		limit_laws_check_sum(u, LIMIT_REQUEST_BYTES, account->bytes, bytes.by_client);
	}
	return requests;
}

/* The linker sends the replicas' calls here. */
/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */
__typeof__(request_take) __real_request_take, __wrap_request_take;

struct pending *__wrap_request_take(
    struct replica *r, uint32_t client, uint64_t id, const struct ipc_request *q, enum err *e)
{
	struct universe *u = universe_running;
	struct kv_caller caller;
	struct limit_use use = { r->o.requests_max, r->pendings->count, 0 };
	struct pending *p;

	if (use.by_all >= use.size || r->next_number % SUMMED_REQUESTS == 0) {
		principals_identify(r->principals, q->credential, &caller);
		use = add_up_requests(u, r, flow_of_principal(caller.principal, q->flow));
	}
	p = __real_request_take(r, client, id, q, e);
	/* Renewals have a higher limit. No plan fills the limit of bytes. */
	if (q->kind != REQUEST_READ || !reads_is_prompt(q->operation))
		limit_laws_check_verdict(u, LIMIT_REQUESTS, use, 1, *e != ERR_BUSY);
	return p;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */
