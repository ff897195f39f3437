#include "worker/replica/requests/admin/purges.h"

#include <sys/param.h>

#include "worker/replica/state/state.h"
#include "worker/replica/requests/answer.h"

#define ANSWER_MS 3000
/* Further requests are answered at once. */
#define WAITING_MAX 64

struct purge_request {
	uint32_t client;
	uint64_t id;
	struct instant until;
};

struct purges {
	struct purge_request waiting[WAITING_MAX];
	size_t count;
};

void purges_init(struct replica *r)
{
	r->purges = xcalloc(1, sizeof(*r->purges));
}

void purges_ask(struct replica *r, uint32_t client, uint64_t id, struct instant deadline)
{
	const bool awaits_end = deadline.ns == INSTANT_NEVER.ns;
	const struct span time = { MIN(instant_between(r->now, deadline).ns / 2, span_ms(ANSWER_MS).ns) };
	struct purges *p = r->purges;

	purger_ask(r);
	if (p->count == WAITING_MAX)
		answer_at_turn_end(r, &(struct prompt){ .client = client,
					  .id = id,
					  .error = awaits_end ? ERR_BUSY : ERR_OK,
					  .refused_by = awaits_end ? LIMIT_ADMIN_JOBS : LIMIT_NONE });
	else
		p->waiting[p->count++] =
		    (struct purge_request){ client, id, awaits_end ? deadline : instant_add(r->now, time) };
}

void purges_cancel(struct replica *r, uint32_t client, uint64_t id)
{
	struct purges *p = r->purges;

	for (size_t i = p->count; i-- > 0;)
		if (p->waiting[i].client == client && p->waiting[i].id == id)
			p->waiting[i] = p->waiting[--p->count];
}

void purges_forget(struct replica *r, uint32_t client)
{
	struct purges *p = r->purges;

	for (size_t i = p->count; i-- > 0;)
		if (p->waiting[i].client == client)
			p->waiting[i] = p->waiting[--p->count];
}

void purges_turn(struct replica *r)
{
	struct purges *p = r->purges;

	for (size_t i = p->count; i-- > 0;) {
		struct purge_request q = p->waiting[i];
		struct purger_view v = purger_view(r);

		if (v.doing != NULL && !instant_passed(q.until, r->now))
			continue;
		answer_at_turn_end(r, &(struct prompt){ q.client, q.id,
					  v.failure != NULL ? ERR_CONFLICT : ERR_OK, .text = v.failure });
		p->waiting[i] = p->waiting[--p->count];
	}
}

struct instant purges_deadline(const struct replica *r)
{
	struct instant at = INSTANT_NEVER;

	for (size_t i = 0; i < r->purges->count; i++)
		at = instant_least(at, r->purges->waiting[i].until);
	return at;
}

bool purges_are_on(const struct replica *r)
{
	return r->purges->count > 0 || purger_view(r).doing != NULL;
}
