#include "worker/raft/configs.h"

#include <stdlib.h>
#include <string.h>

void add_config(struct raft *r, const struct raft_config *c)
{
	if (r->config_count == r->config_cap) {
		r->config_cap = r->config_cap == 0 ? 4 : r->config_cap * 2;
		r->configs = xreallocarray(r->configs, r->config_cap, sizeof(*r->configs));
	}
	r->configs[r->config_count++] = *c;
}

bool push_config(struct raft *r, uint64_t index, struct blob *data)
{
	struct raft_config c;

	if (!raft_config_get(&c, index, data))
		return false;
	add_config(r, &c);
	return true;
}

void forget_configs(struct raft *r, uint64_t index)
{
	size_t old = 0;

	while (old + 1 < r->config_count && r->configs[old + 1].index <= index)
		raft_config_free(&r->configs[old++]);
	r->config_count -= old;
	memmove(r->configs, r->configs + old, r->config_count * sizeof(*r->configs));
}

const struct raft_config *config_now(const struct raft *r)
{
	return &r->configs[r->config_count - 1];
}

bool is_voter(const struct raft *r)
{
	return quorum_has(&config_now(r)->quorum, r->o.self);
}

static bool has_no_others(const struct raft *r, const struct voter_set *h)
{
	return h->count == 0 || (h->count == 1 && h->ids[0] == r->o.self);
}

bool is_alone(const struct raft *r)
{
	const struct quorum *q = &config_now(r)->quorum;

	return has_no_others(r, &q->incoming) && has_no_others(r, &q->outgoing);
}

const struct raft_config *raft_config(const struct raft *r)
{
	return config_now(r);
}

/* The one in force at `index`, or else the first. */
static const struct raft_config *find_config(const struct raft *r, uint64_t index)
{
	size_t i = r->config_count - 1;

	while (i > 0 && r->configs[i].index > index)
		i--;
	return &r->configs[i];
}

const struct raft_config *raft_config_committed(const struct raft *r)
{
	return find_config(r, r->log.commit);
}

const struct raft_config *raft_config_at(const struct raft *r, struct raft_pos committed)
{
	const struct raft_config *c = find_config(r, committed.index);
	const bool has_it = committed.index <= r->log.commit || raft_log_matches(&r->log, committed);

	return has_it && c->index != 0 && c->index <= committed.index ? c : NULL;
}

bool raft_lacks_config(const struct raft *r, struct raft_pos *base)
{
	*base = r->log.base;
	return r->configs[0].index == 0 && base->index > 0;
}

void raft_learn_config(struct raft *r, uint64_t base, uint64_t index, struct blob *data)
{
	struct raft_config c;

	if (r->configs[0].index != 0 || base != r->log.base.index || index == 0 || index > base ||
	    !raft_config_get(&c, index, data))
		return;
	raft_config_free(&r->configs[0]);
	r->configs[0] = c;
}
