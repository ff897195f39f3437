#include <assert.h>
#include <sys/param.h>

#include "tests/sim/model_trial.h"

static const struct bytes unnamed;

/* ---- items ---- */

static bool is_item(const struct model_item *i, enum item_kind kind, uint64_t lease, struct bytes name)
{
	return i->kind == kind && i->lease == lease && bytes_equal(i->name, name);
}

const struct model_item *model_item(
    const struct model_point *p, enum item_kind kind, uint64_t lease, struct bytes name)
{
	for (size_t i = 0; i < p->item_count; i++)
		if (is_item(&p->items[i], kind, lease, name))
			return &p->items[i];
	return NULL;
}

const struct model_item *model_live_lease(const struct model_point *p, uint64_t id)
{
	const struct model_item *lease = model_item(p, ITEM_LEASE, id, unnamed);

	return lease != NULL && !lease->ended ? lease : NULL;
}

uint64_t model_life_ms(const struct model_item *lease)
{
	return lease->waits ? MIN(lease->ttl_ms, KV_WAITING_TTL_MS_MAX) : lease->ttl_ms;
}

bool model_is_unconfirmed(const struct model_item *claim, const struct model_item *lease)
{
	return claim != NULL && claim->own && !claim->waits && lease != NULL && lease->waits && !lease->ended;
}

static struct model_item *find_item(struct trial *t, enum item_kind kind, uint64_t lease, struct bytes name)
{
	for (size_t i = 0; i < t->item_count; i++)
		if (is_item(&t->items[i], kind, lease, name))
			return &t->items[i];
	return NULL;
}

static struct model_item *add_item(struct trial *t, struct model_item item)
{
	assert(t->item_count < MODEL_ITEMS_MAX);
	t->items[t->item_count] = item;
	return &t->items[t->item_count++];
}

static void set_item_time(const struct trial *t, struct model_item *i, uint64_t ms)
{
	i->written = t->point.index;
	i->until_ms = t->point.time_ms + ms;
}

/* ---- leases ---- */

static struct model_item *lease_item(struct trial *t, uint64_t id)
{
	return find_item(t, ITEM_LEASE, id, unnamed);
}

static struct model_item *need_lease(struct trial *t, uint64_t id)
{
	struct model_item *lease = lease_item(t, id);

	if (lease != NULL && !lease->ended)
		return lease;
	trial_refuse(t, ERR_NO_LEASE, 0);
	return NULL;
}

static void restart_lease(const struct trial *t, struct model_item *lease)
{
	set_item_time(t, lease, lease->ttl_ms + KV_LONG_LEASE_SLACK_MS);
}

static struct model_item *add_lease(struct trial *t, const struct kv_step *s)
{
	struct model_item lease = { .kind = ITEM_LEASE,
		.lease = s->lease != 0 ? s->lease : t->model->chosen_id,
		.ttl_ms = s->ttl_ms,
		.born = t->point.index,
		.owner = t->model->caller,
		.detaches = (s->options & KV_DETACH) != 0,
		.session = s->kind == STEP_OPEN_SESSION,
		.delay_ms = s->kind == STEP_OPEN_SESSION ? s->delay_ms : 0 };

	if (lease.lease == 0 || lease_item(t, lease.lease) != NULL)
		trial_refuse(t, ERR_LEASE_EXISTS, 0);
	set_item_time(t, &lease, s->ttl_ms);
	return add_item(t, lease);
}

static void show_lease(const struct model_item *l, struct buf *records)
{
	kv_lease_put(records, &(struct kv_lease){ l->lease, l->ttl_ms, model_life_ms(l), l->detaches });
}

static void try_open_session(struct trial *t, const struct kv_step *s, struct buf *records)
{
	const struct model_item *lease = add_lease(t, s);
	struct reader given = reader_of(s->value);
	struct kv_session session;

	kv_session_get(&given, &session);
	session.lease = lease->lease;
	session.create = lease->born;
	session.detaches = lease->detaches;
	kv_session_put(records, &session);
}

enum err model_judge_renewal(
    const struct model_access *a, const struct kv_principal *viewer, const struct model_item *lease)
{
	if (viewer == NULL || lease == NULL || (lease->owner == 0 && lease->born < a->since) ||
	    (lease->owner == viewer->number && model_writes(viewer)))
		return ERR_OK;
	return viewer->number == 0 ? ERR_UNAUTHENTICATED : ERR_FORBIDDEN;
}

static void try_renew(struct trial *t, const struct kv_step *s, struct buf *records)
{
	struct model_item *lease = need_lease(t, s->lease);
	const enum err e = model_judge_renewal(t->point.access, t->viewer, lease);

	if (e != ERR_OK)
		trial_refuse(t, e, 0);
	if (lease == NULL)
		return;
	restart_lease(t, lease);
	show_lease(lease, records);
}

void trial_set_lifetime(struct trial *t, const struct kv_step *s, struct bytes key)
{
	struct model_item *ttl = find_item(t, ITEM_TTL, 0, key);

	if (ttl != NULL)
		ttl->kind = ITEM_NONE;
	if (s->ttl_ms != 0)
		set_item_time(
		    t, add_item(t, (struct model_item){ .kind = ITEM_TTL, .name = key }), s->ttl_ms);
	if (s->lease != 0)
		need_lease(t, s->lease);
}

/* ---- ends ---- */

static void remove_item(struct trial *t, struct model_item *i)
{
	bool holds = i->kind == ITEM_CLAIM && !i->waits;

	if (holds || i->kind == ITEM_TTL)
		trial_delete(t, i->name);
	if (holds || i->kind == ITEM_DELAY) {
		assert(t->freed_count < MODEL_FREED_MAX);
		t->freed[t->freed_count++] = i->name;
	}
	i->kind = ITEM_NONE;
}

static void delay_key(struct trial *t, struct bytes key, uint64_t delay_ms)
{
	struct model_item *delay = find_item(t, ITEM_KEY_DELAY, 0, key);

	if (delay == NULL)
		delay = add_item(t, (struct model_item){ .kind = ITEM_KEY_DELAY, .name = key });
	if (delay->until_ms < t->point.time_ms + delay_ms)
		set_item_time(t, delay, delay_ms);
}

/* From level 9 on, no further key ends once those before it have used up the room of the entry. */
static bool is_out_of_room(const struct trial *t)
{
	return t->point.level >= FEATURE_LEVEL_ALLOWANCES && t->model->room != 0 &&
	       t->ended_cost >= t->model->room;
}

#define EVENT_BYTES 64 /* what the product counts for an event besides its key */
#define QUOTA_HEAD_BYTES 64 /* and for the row of a quota besides its keys */

/* The key that has ended before has paid for the quotas around it. */
static uint64_t cost_of_quotas(const struct trial *t, struct bytes key)
{
	uint64_t cost = 0;

	for (size_t i = 0; i < t->point.quota_count; i++) {
		const struct model_quota *quota = &t->point.quotas[i];

		if (bytes_begins(key, quota->limits.prefix) &&
		    (t->last_ended.size == 0 || !bytes_begins(t->last_ended, quota->limits.prefix)))
			cost += KV_DELETE_ROW_ROOM +
				4 * (quota->limits.prefix.size + quota->uncounted.size + QUOTA_HEAD_BYTES);
	}
	return cost;
}

static void charge_key(struct trial *t, struct kv_record r, bool detaches)
{
	uint64_t rows = t->ended < KV_PART_KEYS_MAX ? 5 : 3;

	t->ended_cost += rows * (KV_DELETE_ROW_ROOM +
				    2 * (r.key.size + r.content_type.size + r.byline.size + EVENT_BYTES)) +
			 cost_of_quotas(t, r.key) + (detaches ? r.value.size : 0);
	t->last_ended = r.key;
}

static bool is_entry_full(const struct trial *t)
{
	return t->ended >= KV_PART_KEYS_MAX || is_out_of_room(t);
}

/* True: none is left. */
static bool end_part_of_keys(struct trial *t, const struct model_item *lease, uint64_t *count)
{
	/* The clients' largest lease is far below the limit of level 7, unless that is scaled down. */
	bool whole = t->point.level >= 7 && !lease->detaches && t->model->small_delete_keys == 0;

	for (size_t i = model_seek(t->model, bytes_text(MODEL_LEASED)); i < t->model->key_count; i++) {
		const struct model_key *k = &t->model->keys[i];
		struct kv_record r = k->versions[k->count - 1];

		if (r.lease != lease->lease)
			continue;
		if (is_out_of_room(t) || (*count == KV_PART_KEYS_MAX && !whole))
			return false;
		charge_key(t, r, lease->detaches);
		if (lease->unclean)
			model_mark_expiry(t->model);
		r.lease = 0;
		if (lease->detaches)
			trial_put(t, r);
		else
			trial_delete(t, r.key);
		if (lease->delay_ms > 0)
			delay_key(t, r.key, lease->delay_ms);
		++*count;
		t->ended++;
	}
	return true;
}

static struct model_item *first_claim(struct trial *t, uint64_t lease)
{
	struct model_item *first = NULL;

	for (struct model_item *i = t->items; i < t->items + t->item_count; i++)
		if (i->kind == ITEM_CLAIM && i->lease == lease &&
		    (first == NULL || bytes_compare(i->name, first->name) < 0))
			first = i;
	return first;
}

/* The locks go last. Returns how many keys went. */
static uint64_t end_lease_item(struct trial *t, struct model_item *lease)
{
	struct model_item *c;
	uint64_t count = 0;

	lease->ended = true;
	restart_lease(t, lease);
	if (is_entry_full(t) || !end_part_of_keys(t, lease, &count))
		return count;
	for (; (c = first_claim(t, lease->lease)) != NULL; t->ended++) {
		if (lease->unclean && !c->waits && c->delay_ms > 0)
			set_item_time(t,
			    add_item(t, (struct model_item){ .kind = ITEM_DELAY, .name = c->name }),
			    c->delay_ms);
		remove_item(t, c);
	}
	remove_item(t, lease);
	return count;
}

static void try_revoke(struct trial *t, const struct kv_step *s, struct kv_step_result *said)
{
	struct model_item *lease = s->number == 0 ? need_lease(t, s->lease) : lease_item(t, s->lease);

	if (lease == NULL || (s->number != 0 && (s->number != lease->written || is_entry_full(t))))
		return;
	if ((s->options & KV_SESSION) != 0 && !lease->session) {
		trial_refuse(t, ERR_NO_LEASE, 0);
		return;
	}
	if (!lease->ended)
		lease->unclean = (s->options & KV_UNCLEAN) != 0;
	said->count = end_lease_item(t, lease);
	said->more = lease->kind != ITEM_NONE;
}

bool model_has_deadline(const struct model_item *i)
{
	return i->kind == ITEM_TTL || i->kind == ITEM_DELAY || i->kind == ITEM_KEY_DELAY ||
	       (i->kind == ITEM_CLAIM && i->waits && !i->own);
}

static struct model_item *first_overdue(struct trial *t)
{
	struct model_item *first = NULL;

	for (struct model_item *i = t->items; i < t->items + t->item_count; i++) {
		if (!model_has_deadline(i) || i->until_ms >= t->point.time_ms)
			continue;
		if (first == NULL || i->until_ms < first->until_ms ||
		    (i->until_ms == first->until_ms && bytes_compare(i->name, first->name) < 0))
			first = i;
	}
	return first;
}

/* ---- locks ---- */

static bool is_in_line(const struct model_item *i, struct bytes name)
{
	return i->kind == ITEM_CLAIM && i->waits && !i->ended && bytes_equal(i->name, name);
}

static struct kv_lock look_at_lock(struct trial *t, struct bytes name, uint64_t lease)
{
	struct kv_record r = trial_get(t, name);
	struct kv_lock lock = { .token = r.create,
		.lease = r.lease,
		.value = r.value,
		.delayed = find_item(t, ITEM_DELAY, 0, name) != NULL };

	for (const struct model_item *i = t->items; i < t->items + t->item_count; i++) {
		lock.waiters += is_in_line(i, name);
		if (is_in_line(i, name) && i->lease == lease && !lease_item(t, lease)->ended)
			lock.place = lock.waiters;
	}
	return lock;
}

static void restart_own_lease(struct trial *t, const struct model_item *claim)
{
	if (!claim->own)
		return;
	lease_item(t, claim->lease)->waits = claim->waits;
	restart_lease(t, lease_item(t, claim->lease));
}

static void grant_claim(struct trial *t, struct model_item *claim, bool confirmed)
{
	claim->waits = false;
	trial_put(t, (struct kv_record){ .key = claim->name, .value = claim->value, .lease = claim->lease });
	if (confirmed)
		restart_own_lease(t, claim);
}

static void try_lock(struct trial *t, const struct kv_step *s)
{
	struct model_item *claim = find_item(t, ITEM_CLAIM, s->lease, s->key);
	struct kv_lock lock = look_at_lock(t, s->key, 0);
	bool is_free = lock.token == 0 && !lock.delayed && lock.waiters == 0;

	if ((s->ttl_ms == 0 || lease_item(t, s->lease) != NULL) && need_lease(t, s->lease) == NULL)
		return;
	if (s->wait_ms == 0 && !is_free && lock.lease != s->lease)
		return;
	if (claim == NULL) {
		if (s->ttl_ms != 0)
			add_lease(t, s);
		claim = add_item(t, (struct model_item){ .kind = ITEM_CLAIM,
					.lease = s->lease,
					.name = s->key,
					.value = s->value,
					.delay_ms = s->delay_ms,
					.own = s->ttl_ms != 0,
					.waits = true });
	}
	claim->ticket = s->number;
	set_item_time(t, claim, s->wait_ms);
	restart_own_lease(t, claim);
	if (is_free)
		grant_claim(t, claim, true);
}

static void release_claim(struct trial *t, struct model_item *claim)
{
	remove_item(t, claim);
	if (claim->own && !lease_item(t, claim->lease)->ended)
		end_lease_item(t, lease_item(t, claim->lease));
}

static void try_withdraw(struct trial *t, const struct kv_step *s)
{
	struct model_item *c = find_item(t, ITEM_CLAIM, s->lease, s->key);

	if (c != NULL && c->ticket == s->number && (c->waits || (c->own && (s->options & KV_ABANDON) != 0)))
		release_claim(t, c);
	else if (c != NULL && (s->options & KV_ABANDON) == 0 &&
		 model_is_unconfirmed(c, lease_item(t, c->lease)))
		restart_own_lease(t, c);
}

static void try_as_holder(struct trial *t, const struct kv_step *s)
{
	struct kv_record lock = trial_get(t, s->key);

	lock.value = s->value;
	if (lock.create != s->number)
		trial_refuse(t, ERR_NOT_HOLDER, lock.create);
	else if (s->kind == STEP_PROCLAIM)
		trial_put(t, lock);
	else
		release_claim(t, find_item(t, ITEM_CLAIM, lock.lease, s->key));
}

static void try_on_lock(
    struct trial *t, const struct kv_step *s, struct kv_step_result *said, struct buf *records)
{
	struct kv_lock lock;

	if (s->kind == STEP_LOCK)
		try_lock(t, s);
	else if (s->kind == STEP_WITHDRAW)
		try_withdraw(t, s);
	else if (s->kind != STEP_GET_LOCK)
		try_as_holder(t, s);
	lock = look_at_lock(t, s->key, s->lease);
	said->count =
	    lock.token != 0 && lock.lease == s->lease && !lease_item(t, s->lease)->ended &&
	    !model_is_unconfirmed(find_item(t, ITEM_CLAIM, s->lease, s->key), lease_item(t, s->lease));
	kv_lock_put(records, &lock);
}

/* Items lie in the order of their arrival. A waiter whose lease is ending loses its place. */
static void pass_lock_on(struct trial *t, struct bytes name)
{
	struct kv_lock lock = look_at_lock(t, name, 0);

	if (lock.token != 0 || lock.delayed)
		return;
	for (struct model_item *i = t->items; i < t->items + t->item_count; i++)
		if (is_in_line(i, name) && !(i->ended = lease_item(t, i->lease)->ended)) {
			grant_claim(t, i,
			    t->point.level < FEATURE_LEVEL_CONFIRMED_GRANTS ||
				lease_item(t, i->lease)->ttl_ms <= KV_WAITING_TTL_MS_MAX);
			return;
		}
}

/* ---- entries ---- */

void trial_lease_step(
    struct trial *t, const struct kv_step *s, struct kv_step_result *said, struct buf *records)
{
	struct model_item *due;

	switch (s->kind) {
	case STEP_GRANT:
		show_lease(add_lease(t, s), records);
		break;
	case STEP_OPEN_SESSION:
		try_open_session(t, s, records);
		break;
	case STEP_RENEW:
		try_renew(t, s, records);
		break;
	case STEP_REVOKE:
		try_revoke(t, s, said);
		break;
	case STEP_REFRESH:
		if ((said->count = find_item(t, ITEM_TTL, 0, s->key) != NULL))
			trial_set_lifetime(t, s, s->key);
		break;
	case STEP_EXPIRE:
		while (!is_out_of_room(t) && (due = first_overdue(t)) != NULL) {
			if (due->kind == ITEM_TTL) {
				charge_key(t, trial_get(t, due->name), false);
				model_mark_expiry(t->model);
			}
			remove_item(t, due);
		}
		break;
	default:
		try_on_lock(t, s, said, records);
	}
}

void trial_load_items(struct trial *t)
{
	static struct model_item room[MODEL_ITEMS_MAX];

	t->items = room;
	for (size_t i = 0; i < t->point.item_count; i++)
		add_item(t, t->point.items[i]);
}

void trial_finish(struct trial *t)
{
	struct bytes was = bytes_of(t->point.items, t->point.item_count * sizeof(*t->items)), is;

	for (size_t i = 0; i < t->freed_count; i++)
		pass_lock_on(t, t->freed[i]);
	t->point.item_count = 0;
	for (size_t i = 0; i < t->item_count; i++)
		if (t->items[i].kind != ITEM_NONE)
			t->items[t->point.item_count++] = t->items[i];
	is = bytes_of(t->items, t->point.item_count * sizeof(*t->items));
	if (is.size > 0 && !bytes_equal(was, is))
		t->point.items = model_keep(t->model, is);
}

void model_restore_items(struct model *m, struct model_point *next)
{
	struct trial t = { .model = m, .point = *next };

	trial_load_items(&t);
	for (struct model_item *i = t.items; i < t.items + t.item_count; i++)
		if (i->kind == ITEM_CLAIM) {
			lease_item(&t, i->lease)->ended |= i->own;
			remove_item(&t, i);
		}
	for (struct model_item *i = t.items; i < t.items + t.item_count; i++)
		if (i->kind == ITEM_LEASE && (i->ended || i->ttl_ms >= KV_LONG_LEASE_MS))
			restart_lease(&t, i);
	trial_finish(&t);
	*next = t.point;
}
