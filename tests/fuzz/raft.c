#include <assert.h>

#include "tests/fuzz/common/fuzz.h"
#include "worker/kv/access/first_admins.h"
#include "worker/raft/draft.h"
#include "worker/raft/message.h"

/*
 * Messages between raft cores, and the members and first admins that an entry of the log names.
 *
 * Encoding them again gives the same bytes, and nodes that are no members form no quorum.
 */

static void try_message(struct bytes from)
{
	struct buf made = { 0 };
	struct raft_message m;

	if (raft_message_get(from, &m)) {
		raft_message_put(&made, &m);
		assert(bytes_equal(from, buf_bytes(&made)));
		assert(raft_type_name(m.type)[0] != '?');
	}
	raft_message_free(&m);
	buf_free(&made);
}

/* What is read can be written: at level 0 to the byte, else but for what a later version has appended. */
static void try_draft(const struct raft_config *c)
{
	struct raft_draft d;
	struct raft_config again;
	struct blob *data;

	draft_of(&d, c);
	data = draft_blob(&d);
	assert(c->level > 0 || bytes_equal(blob_bytes(data), blob_bytes(c->data)));
	assert(raft_config_get(&again, 1, data));
	assert(again.level == c->level && again.count == c->count && again.gone_count == c->gone_count);
	assert(raft_founding_of(blob_bytes(data)).first_admins.size == 0);
	raft_config_free(&again);
	blob_unref(data);
}

static void try_config(struct bytes from)
{
	struct blob *data = blob_new(from);
	struct raft_config c;
	struct raft_member m;

	if (raft_config_get(&c, 1, data)) {
		try_draft(&c);
		assert(c.count > 0 && c.count <= RAFT_MEMBERS_MAX);
		assert(c.quorum.incoming.count > 0 && c.quorum.incoming.count <= c.count);
		assert(c.quorum.outgoing.count <= c.count);
		for (size_t i = 0; i < c.count; i++) {
			assert(raft_config_find(&c, c.members[i], &m));
			assert(m.incarnation == c.members[i]);
		}
		raft_config_free(&c);
	}
	blob_unref(data);
}

/* Any names switch access control on, make only admins without a token, and change nothing the second time. */
static void try_first_admins(struct bytes from)
{
	const struct bytes names = raft_founding_of(from).first_admins;
	const struct kv_first_admins first = {
		.names = names, .settings = raft_founding_of(from).settings, .level = FEATURE_LEVEL_MOST
	};
	struct principals *all = principals_new();
	struct buf rows = { 0 };

	first_admins_put_rows(all, &first, 1, &rows);
	principals_take_rows(all, buf_bytes(&rows));
	assert(principals_enforced(all) == (names.size > 0));
	for (const struct principal *p = principals_first(all); p != NULL; p = p->by_name.next) {
		assert(p->admin && p->is.digest.size == 0 && kv_name_is_valid(p->is.name));
		assert(principal_by_number(all, p->is.number) == p);
		assert(principal_by_certificate(all, p->is.certificate) == p);
	}
	buf_clear(&rows);
	first_admins_put_rows(all, &first, 2, &rows);
	assert(rows.size == 0);
	principals_free(all);
	buf_free(&rows);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	try_message(bytes_of(data, size));
	try_config(bytes_of(data, size));
	try_first_admins(bytes_of(data, size));
	return 0;
}
