#include "worker/kv/access/first_admins.h"

#include "common/kit_names.h"
#include "worker/kv/access/access_steps.h"
#include "worker/kv/access/users.h"

/* Other principals are numbered by the index of their entry, but these share an entry or have none. A flow keeps 52 bits. */
#define FIRST_NUMBER (UINT64_C(3) << 50)
#define NODES "nodes"

/* No name may begin with a zero byte, because principal_by_certificate() would take it for a user of etcd. */
static bool take_admin_name(struct bytes *list, struct bytes *name)
{
	while (list->size > 0 && (list->data[0] == ',' || list->data[0] == ' ' || list->data[0] == '\0'))
		*list = bytes_from(*list, 1);
	*name = bytes_of(list->data, 0);
	while (name->size < list->size && list->data[name->size] != ',')
		name->size++;
	if (name->size == 0)
		return false;
	*list = bytes_from(*list, name->size);
	while (name->data[name->size - 1] == ' ')
		name->size--;
	return true;
}

/* A restored state may have a principal of that name, whose token must not gain any right. */
static struct kv_principal make_unused_principal(
    const struct principals *all, const char *stem, struct buf *name)
{
	struct kv_principal p = { .number = FIRST_NUMBER };

	buf_append_text(name, stem);
	for (unsigned n = 2; principal_by_name(all, buf_bytes(name)) != NULL; n++) {
		buf_clear(name);
		buf_printf(name, "%s-%u", stem, n);
	}
	while (principal_by_number(all, p.number) != NULL)
		p.number++;
	p.name = buf_bytes(name);
	return p;
}

/* An admin of this name was made for the nodes, but never enforced. The Helm chart's Job expects it to get their certificate. */
static bool adopt_unenforced_nodes(const struct principals *all, const char *stem, struct bytes certificate,
    uint64_t index, struct buf *rows)
{
	const struct principal *old = principal_by_name(all, bytes_text(stem));
	struct kv_principal adopted;

	if (strcmp(stem, NODES) != 0 || old == NULL || !old->admin || principals_enforced(all) != 0)
		return false;
	adopted = old->is;
	adopted.certificate = certificate;
	adopted.generation++;
	adopted.written = index;
	users_put_principal(rows, &adopted);
	return true;
}

/* A lesser principal with that certificate keeps its name and its leases, but no other credential. */
static void put_first_admin(const struct principals *all, const char *stem, struct bytes certificate,
    uint64_t index, struct buf *rows)
{
	const struct principal *old = principal_by_certificate(all, certificate);
	struct buf name = { 0 };
	struct kv_principal was;

	if (old != NULL && old->admin)
		return;
	if (old == NULL && adopt_unenforced_nodes(all, stem, certificate, index, rows))
		return;
	if (old != NULL)
		issuers_void_rules(principals_issuers(all), old->is.number, PRINCIPAL_PROMOTED, index, rows);
	was = old != NULL ? old->is : make_unused_principal(all, stem, &name);
	users_put_principal(rows, &(struct kv_principal){ .name = was.name,
				      .number = was.number,
				      .generation = was.generation + 1,
				      .written = index,
				      .admin = 1,
				      .certificate = certificate });
	buf_free(&name);
}

/* While access control was off, anybody could grant anonymous anything. */
static void put_closing_rows(
    const struct principals *all, uint64_t settings, uint64_t index, struct buf *rows)
{
	if (principal_by_number(all, 0)->is.grants.size > 0)
		users_put_number(rows, KV_ANONYMOUS, 0);
	users_put_number(rows, ACCESS_SWITCH_KEY, index);
	users_put_number(
	    rows, ACCESS_SETTINGS_KEY, principals_settings(all) | CLUSTER_STRICT_RIGHTS | settings);
}

/* --- the names with which a state has begun --- */

static bool has_admin_name(struct bytes list, struct bytes wanted)
{
	for (struct bytes name; take_admin_name(&list, &name);)
		if (bytes_equal(name, wanted))
			return true;
	return false;
}

/* Below FEATURE_LEVEL_FIRST_NAMES none were recorded. But the number of its nodes' principal tells a cluster of holdfastctl init. */
static struct bytes names_of_beginning(const struct principals *all)
{
	const struct principal *nodes = principal_by_certificate(all, bytes_text(KIT_NODE_URI));

	if (principals_first_names(all).size == 0 && nodes != NULL && nodes->is.number >= FIRST_NUMBER)
		return bytes_text(KIT_NODE_URI "," KIT_ADMIN_URI);
	return principals_first_names(all);
}

static void put_names_row(const struct principals *all, struct bytes names, struct buf *rows)
{
	struct buf list = { 0 }, record = { 0 };

	buf_append(&list, names_of_beginning(all));
	for (struct bytes name; take_admin_name(&names, &name);)
		if (!has_admin_name(buf_bytes(&list), name)) {
			buf_append_text(&list, list.size > 0 ? "," : "");
			buf_append(&list, name);
		}
	mark_record_put(&record, &(struct mark_record){ .text = buf_bytes(&list) });
	if (!bytes_equal(buf_bytes(&list), principals_first_names(all))) {
		wire_put_bytes(rows, bytes_text(ACCESS_FIRST_NAMES_KEY));
		wire_put_bytes(rows, buf_bytes(&record));
	}
	buf_free(&list);
	buf_free(&record);
}

/* While access control is off, anybody may have deleted it, and there may be no other admin. */
static bool was_taken_away(const struct principals *all, struct bytes name)
{
	const struct principal *holder = principal_by_certificate(all, name);

	return principals_enforced(all) != 0 && (holder == NULL || !holder->admin) &&
	       has_admin_name(names_of_beginning(all), name);
}

void first_admins_put_rows(
    const struct principals *all, const struct kv_first_admins *first, uint64_t index, struct buf *rows)
{
	struct bytes names = first->names, name;
	struct principals *so_far;
	struct buf row = { 0 };

	if (names.size == 0)
		return;
	so_far = principals_copy(all);
	for (const char *stem = NODES; take_admin_name(&names, &name); stem = "admin") {
		const bool is_left_out = was_taken_away(all, name);

		if (!is_left_out)
			put_first_admin(so_far, stem, name, index, &row);
		/* The rows were just encoded, so they decode. */
		(void)principals_take_rows(so_far, buf_bytes(&row));
		if (first->report != NULL && (is_left_out || row.size > 0)) {
			wire_put_bytes(first->report, name);
			wire_put_bytes(first->report, is_left_out
							  ? bytes_of(NULL, 0)
							  : principal_by_certificate(so_far, name)->is.name);
		}
		buf_move(rows, &row);
	}
	if (first->level >= FEATURE_LEVEL_FIRST_NAMES)
		put_names_row(all, first->names, rows);
	if (principals_enforced(all) == 0)
		put_closing_rows(all, first->settings & cluster_settings_known(first->level), index, rows);
	principals_free(so_far);
	buf_free(&row);
}

uint64_t first_admins_choose_settings(struct bytes names)
{
	return has_admin_name(names, bytes_text(KIT_NODE_URI)) ? CLUSTER_SHOW_AUTHORS : 0;
}

enum err kv_add_first_admins(
    struct kv *kv, const struct kv_first_admins *first, uint64_t index, struct kv_changes *changes)
{
	struct run r = { .kv = kv, .changes = changes };
	struct buf rows = { 0 };
	enum err e;

	first_admins_put_rows(kv->principals, first, index, &rows);
	e = access_write_rows(&r, buf_bytes(&rows));
	buf_free(&rows);
	return e;
}
