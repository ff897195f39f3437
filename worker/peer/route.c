#include "worker/peer/route.h"

#include <stdlib.h>
#include <string.h>

void route_fini(struct route *r)
{
	lookup_forget(r->lookup);
	free(r->text);
}

void route_set(struct route *r, const char *text)
{
	if (r->text != NULL && strcmp(r->text, text) == 0)
		return;
	route_fini(r);
	*r = (struct route){ .on_answer = r->on_answer, .arg = r->arg, .text = xstrdup(text) };
	r->is_name = !address_numeric(text, &r->addresses.list[0]);
	r->addresses.count = r->is_name ? 0 : 1;
}

bool route_has(const struct route *r, const struct address *a)
{
	return addresses_find(&r->addresses, a) < r->addresses.count;
}

void route_note_boot(struct route *r, const struct address *a, uint64_t boot)
{
	if (route_has(r, a))
		r->boots[addresses_find(&r->addresses, a)] = boot;
}

static void on_route_addresses(void *arg, const struct addresses *found, const char *problem)
{
	struct route *r = arg;
	const struct route before = *r;
	bool is_new = false;

	r->lookup = NULL;
	r->problem = problem;
	if (problem == NULL)
		r->addresses = *found;
	for (size_t i = 0; i < r->addresses.count; i++) {
		const size_t known = addresses_find(&before.addresses, &r->addresses.list[i]);

		r->boots[i] = known < before.addresses.count ? before.boots[known] : 0;
		is_new |= known == before.addresses.count;
	}
	r->on_answer(r->arg, r, is_new);
}

bool route_look_up(struct route *r, struct names *n)
{
	if (!r->is_name || r->lookup != NULL)
		return false;
	r->lookup = names_ask(n, r->text, on_route_addresses, r);
	return true;
}
