#include "worker/kv/lease/sessions.h"

#include <sys/param.h>

#include "worker/kv/lease/leases.h"

static const struct row sessions_index_row = { .kind = ROW_SESSIONS_INDEX };

static struct row session_row(uint64_t id)
{
	return (struct row){ .kind = ROW_SESSION, .number = id };
}

static struct row acquire_deadline_row(struct bytes key)
{
	return (struct row){ ROW_ACQUIRE_DEADLINE, 0, key };
}

bool session_is_valid(const struct kv_step *s)
{
	struct reader r = reader_of(s->value);
	struct kv_session session;

	kv_session_get(&r, &session);
	return reader_done(&r) && s->value.size <= (size_t)KV_SESSION_BYTES_MAX && s->wait_ms == 0 &&
	       session.lease == 0 && session.create == 0 && session.detaches == 0;
}

bool session_is_alive(struct run *r, uint64_t id, struct lease_record *out)
{
	return lease_is_alive(r, id, out) && (out->flags & LEASE_SESSION) != 0;
}

void session_append(struct run *r, uint64_t id)
{
	struct kv_session session;
	struct bytes encoded;

	if (row_read(r, session_row(id), &encoded) && run_ok(r, session_record_get(encoded, &session)))
		kv_session_put(r->out, &session);
}

/* --- the index of sessions --- */

enum err sessions_load_index(struct kv *kv)
{
	struct number_record index = { 0 };
	enum err e;

	row_put_key(&kv->row_key, sessions_index_row);
	buf_clear(&kv->scratch);
	if ((e = table_get(kv->table, TABLE_LEASES, buf_bytes(&kv->row_key), &kv->scratch)) == ERR_OK)
		e = number_record_get(buf_bytes(&kv->scratch), &index);
	kv->meta.sessions_index = index.value;
	return e == ERR_NOT_FOUND ? ERR_OK : e;
}

enum err sessions_note_change(struct kv *kv, const struct kv_change *change)
{
	return row_of_key(change->key).kind == ROW_SESSIONS_INDEX ? sessions_load_index(kv) : ERR_OK;
}

/* --- the end --- */

void session_close(struct run *r, uint64_t id)
{
	row_delete(r, session_row(id));
	row_write_number(r, sessions_index_row, r->index);
}

void session_delay_key(struct run *r, const struct lease_record *lease, struct bytes key)
{
	uint64_t until_ms = r->time_ms + lease->delay_ms;

	/* A put may have given the key to this session during a longer delay. */
	if (lease->delay_ms > 0 && until_ms > row_read_number(r, acquire_deadline_row(key)))
		row_set_deadline(r, acquire_deadline_row(key), until_ms);
}

/* The row stays until a STEP_EXPIRE removes it, but the delay does not wait for that. */
bool session_is_key_delayed(struct run *r, struct bytes key)
{
	uint64_t until_ms = row_read_number(r, acquire_deadline_row(key));

	return until_ms != 0 && r->time_ms <= until_ms;
}

/* --- steps --- */

enum err step_open_session(struct run *r, const struct kv_step *s)
{
	struct reader given = reader_of(s->value);
	struct lease_record lease = { .ttl_ms = s->ttl_ms, .flags = LEASE_SESSION, .delay_ms = s->delay_ms };
	struct kv_session session;

	kv_session_get(&given, &session);
	session.lease = lease_choose_id(r);
	session.create = r->index;
	session.detaches = (s->options & KV_DETACH) != 0;
	lease.flags |= session.detaches ? LEASE_DETACHES : 0;
	lease_create(r, session.lease, lease);
	buf_clear(&r->kv->scratch);
	session_record_put(&r->kv->scratch, &session);
	row_write(r, session_row(session.lease), buf_bytes(&r->kv->scratch));
	row_write_number(r, sessions_index_row, r->index);
	kv_session_put(r->out, &session);
	return r->error;
}

static uint64_t read_sessions_index(struct run *r)
{
	uint64_t index = row_read_number(r, sessions_index_row);

	return MAX(index, MAX(r->kv->meta.moved, 1));
}

enum err step_get_session(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct lease_record lease;

	result->sessions_index = read_sessions_index(r);
	if (session_is_alive(r, s->lease, &lease) && lease_require(r, s->lease, &lease))
		session_append(r, s->lease);
	return r->error;
}

static bool is_session_listed(struct run *r, uint64_t id, const struct lease_record *lease)
{
	if (r->permit.is_strict && lease->owner == 0 && r->permit.limited->is.number == 0)
		return lease_count_ungranted_holdings(r, id, RIGHT_READ) == 0;
	return permit_lease(&r->permit, lease->owner) == ERR_OK;
}

/* With strict rights, hidden sessions do not end a page, because its end tells an id. */
enum err step_list_sessions(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct row_list list = rows_list(
	    r, session_row(s->lease), r->permit.is_strict ? KV_PAGE_SKIPS_MAX : run_page_keys(r, s));
	size_t start = r->out->size, count = 0;
	struct lease_record lease;
	struct row row = { 0 };
	bool shown = true;

	result->sessions_index = read_sessions_index(r);
	while (count < run_page_keys(r, s) && r->out->size - start < r->limits->page_bytes &&
	       rows_next(&list, &row)) {
		shown = lease_read(r, row.number, &lease) && is_session_listed(r, row.number, &lease);
		if (shown)
			session_append(r, row.number);
		count += shown;
	}
	result->more = rows_remain(&list);
	if (result->more && !shown)
		kv_session_put(r->out, &(struct kv_session){ .lease = row.number });
	buf_free(&list.keys);
	return r->error;
}
