#include "worker/kv/access/amend.h"

#include <stdlib.h>
#include <uthash.h>

#include "common/mem.h"
#include "worker/kv/format/limits.h"

/* The names that some of the amendment's grants cover. A role may have tens of thousands of grants, so these are hashed. */
struct named_range {
	struct buf key;
	struct kv_grant grant; /* the first of those, with the rights of all */
	bool is_met; /* a grant of the holder has changed, or had nothing to gain */
	UT_hash_handle hh;
};

static struct named_range *find_named_range(struct named_range *all, struct kv_grant g, struct buf *key)
{
	struct named_range *found = NULL;
	struct buf room = { 0 };

	g.rights = 0;
	g = kv_grant_with_end(g, &room);
	buf_clear(key);
	kv_grant_put(key, &g);
	buf_free(&room);
	HASH_FIND(hh, all, key->data, (unsigned)key->size, found);
	return found;
}

static struct named_range *collect_named_ranges(struct bytes grants)
{
	struct named_range *all = NULL;
	struct kv_grant g;

	for (struct reader r = reader_of(grants); r.left > 0 && kv_grant_get(&r, &g);) {
		struct buf key = { 0 };
		struct named_range *named = find_named_range(all, g, &key);

		if (named != NULL) {
			named->grant.rights |= g.rights;
			buf_free(&key);
			continue;
		}
		named = xcalloc(1, sizeof(*named));
		*named = (struct named_range){ .key = key, .grant = g };
		HASH_ADD_KEYPTR(hh, all, key.data, (unsigned)key.size, named);
	}
	return all;
}

static void amend_old_grants(struct amendment *a, struct named_range *all, struct bytes old)
{
	struct buf key = { 0 };
	struct kv_grant g;

	for (struct reader r = reader_of(old); r.left > 0 && kv_grant_get(&r, &g);) {
		struct named_range *named = find_named_range(all, g, &key);

		if (named != NULL) {
			named->is_met |= a->adds || (g.rights & named->grant.rights) != 0;
			g.rights = (uint8_t)(a->adds ? g.rights | named->grant.rights
						     : g.rights & ~named->grant.rights);
		}
		if (g.rights != 0)
			kv_grant_put(&a->grants, &g);
	}
	buf_free(&key);
}

/* The table keeps the order of its insertions, so every node appends in the same order. */
static bool amend_grants(struct amendment *a, struct bytes old)
{
	struct named_range *all = collect_named_ranges(a->rights.grants), *named = all;
	bool is_possible = true;

	amend_old_grants(a, all, old);
	HASH_CLEAR(hh, all);
	while (named != NULL) {
		struct named_range *next = named->hh.next;

		if (!named->is_met && a->adds)
			kv_grant_put(&a->grants, &named->grant);
		is_possible &= named->is_met || a->adds;
		buf_free(&named->key);
		free(named);
		named = next;
	}
	return is_possible;
}

/* Appends the holder's roles with or without those of the amendment. Both lists are in order. Returns false if the holder lacks one that is
 * to be removed. */
static bool amend_roles(struct amendment *a, struct bytes roles, bool drops_root)
{
	struct reader held = reader_of(roles), named = reader_of(a->rights.roles);
	bool is_possible = true;

	while ((held.left > 0 || named.left > 0) && !held.bad && !named.bad) {
		struct reader held_rest = held, named_rest = named;
		const struct bytes old = wire_get_bytes(&held_rest), given = wire_get_bytes(&named_rest);
		const int order = named.left == 0 ? -1 : held.left == 0 ? 1 : bytes_compare(old, given);
		const struct bytes role = order <= 0 ? old : given;
		const bool is_root = bytes_equal(role, bytes_text(KV_ROOT));

		if (a->adds || (order < 0 && !(is_root && drops_root)))
			wire_put_bytes(&a->roles, role);
		is_possible &= a->adds || order <= 0 || is_root;
		held = order <= 0 ? held_rest : held;
		named = order >= 0 ? named_rest : named;
	}
	return is_possible;
}

/* The flag and the role root both make an admin, so the removal of either takes both. */
enum err amend_holder(struct amendment *a, struct kv_principal *holder)
{
	const struct bytes root = bytes_text(KV_ROOT);
	const bool was_admin = holder->admin != 0 || kv_roles_have(holder->roles, root);
	const bool demotes = !a->adds && (a->rights.admin != 0 || kv_roles_have(a->rights.roles, root));
	bool is_possible = amend_grants(a, holder->grants) && (was_admin || !demotes);

	is_possible &= amend_roles(a, holder->roles, demotes);
	holder->admin = !demotes && (holder->admin != 0 || a->rights.admin != 0);
	holder->grants = buf_bytes(&a->grants);
	holder->roles = buf_bytes(&a->roles);
	return is_possible ? ERR_OK : ERR_NOT_GRANTED;
}

void amendment_fini(struct amendment *a)
{
	buf_free(&a->grants);
	buf_free(&a->roles);
}
