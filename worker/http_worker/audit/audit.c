#include "worker/http_worker/audit/audit.h"

#include <uthash.h>

#include "worker/http_worker/audit/audit_line.h"
#include "worker/http_worker/audit/audit_queue.h"

#define PERSON_BYTES_MAX (KV_NAME_BYTES_MAX + KV_USER_NAME_BYTES_MAX + 16)

/* The line of a request, until its outcome is known. It belongs to the flight, or else it is an orphan. */
struct audit_entry {
	uint64_t id;
	enum request_kind kind;
	bool reserved; /* the line is never dropped */
	bool named; /* the CALLER has come */
	bool hung_up;
	bool awaits_answer; /* an orphan that was not cancelled; the others wait for the CALLER */
	enum err error; /* that the client of an orphan has got */
	UT_hash_handle hh;
	size_t name_size, person_size, text_size;
	uint8_t name[KV_USER_NAME_BYTES_MAX];
	uint8_t person[PERSON_BYTES_MAX]; /* a kv_person, if the request had a JWT */
	uint8_t text[]; /* address, operation and keys */
};

struct audit {
	struct audit_queue *queue;
	struct audit_entry *orphans;
	struct buf text;
	bool required, exiting;
};

struct audit *audit_new(struct worker *w)
{
	struct audit *au;

	if (w->conf->audit_file[0] == '\0' && !w->conf->audit_journal)
		return NULL;
	au = xcalloc(1, sizeof(*au));
	au->queue = audit_queue_new(w);
	au->required = w->conf->audit_required;
	return au;
}

void audit_reopen(struct audit *au)
{
	if (au != NULL)
		audit_queue_reopen(au->queue);
}

bool audit_is_stuck(const struct audit *au)
{
	return au != NULL && !audit_queue_keeps_up(au->queue);
}

/* --- entries --- */

static bool is_always_audited(enum request_kind kind)
{
	return kind != REQUEST_READ && kind != REQUEST_STATUS && kind != REQUEST_PROBE &&
	       kind != REQUEST_INSPECT && kind != REQUEST_WATCH;
}

/* Names the route and not the path, because some dialects have values in it. */
static struct audit_entry *new_audit_entry(struct audit *au, const struct exchange *x, const struct match *m,
    enum request_kind kind, struct bytes operation)
{
	struct audit_entry *e;

	buf_clear(&au->text);
	buf_append_text(&au->text, ",\"address\":\"");
	source_put(&au->text, &x->source);
	if (m->route != NULL)
		buf_printf(&au->text, "\",\"operation\":\"%s %s\"", method_name(m->route->method),
		    route_name(m->dialect, m->route));
	else
		buf_append_text(&au->text, "\",\"operation\":null");
	audit_put_keys(&au->text, kind, operation);
	e = xcalloc(1, sizeof(*e) + au->text.size);
	e->kind = kind;
	e->text_size = au->text.size;
	memcpy(e->text, au->text.data, e->text_size);
	return e;
}

/* The flight must have one. Its JWT may have been verified since the entry was made. */
static struct audit_entry *take_audit_entry(struct flight *f)
{
	struct audit_entry *e = f->audit;
	struct kv_bearer bearer;

	if (kv_credential_bearer(blob_bytes(f->jwt.credential), &bearer, &(struct kv_person){ 0 })) {
		assert(bearer.person.size <= sizeof(e->person));
		memcpy(e->person, bearer.person.data, bearer.person.size);
		e->person_size = bearer.person.size;
	}
	f->audit = NULL;
	return e;
}

static size_t room_for_line(const struct audit_entry *e, const struct ipc_answer *a)
{
	if (a->applied == APPLIED_NO && a->error != ERR_OK)
		return AUDIT_ROOM_REFUSAL;
	return e->reserved ? AUDIT_ROOM_RESERVED : AUDIT_ROOM_CHANGE;
}

/* Frees the entry. */
static void write_audit_entry(struct audit *au, struct audit_entry *e, const struct ipc_answer *a)
{
	buf_clear(&au->text);
	audit_put_principal(
	    &au->text, a->principal.size > 0 ? a->principal : bytes_of(e->name, e->name_size));
	audit_put_person(&au->text, bytes_of(e->person, e->person_size));
	buf_append(&au->text, bytes_of(e->text, e->text_size));
	audit_put_outcome(&au->text, e->kind, a);
	if (e->hung_up)
		buf_append_text(&au->text, ",\"hung_up\":true");
	audit_queue_add(au->queue, buf_bytes(&au->text), room_for_line(e, a));
	free(e);
}

/* --- orphans --- */

static struct audit_entry *find_orphan(const struct audit *au, uint64_t id)
{
	struct audit_entry *e;

	HASH_FIND(hh, au->orphans, &id, sizeof(id), e);
	return e;
}

/* Without an answer, the outcome is unknown. */
static void end_orphan(struct audit *au, struct audit_entry *e, const struct ipc_answer *a)
{
	const struct ipc_answer none = { .error = (uint16_t)e->error, .applied = APPLIED_UNKNOWN };

	HASH_DEL(au->orphans, e);
	write_audit_entry(au, e, a != NULL ? a : &none);
}

static bool may_have_effect(const struct flight *f)
{
	return f->audit != NULL && is_always_audited(f->head.kind) && (flight_is_sent(f) || f->orphaned);
}

static void make_orphan(struct audit *au, struct flight *f, enum err error)
{
	struct audit_entry *e = take_audit_entry(f);

	e->id = f->id;
	e->error = error;
	HASH_ADD(hh, au->orphans, id, sizeof(e->id), e);
	if (!flight_is_sent(f) || (e->named && !e->awaits_answer))
		end_orphan(au, e, NULL);
}

bool audit_hung_up(struct audit *au, struct flight *f)
{
	/* A waiter must leave the line, and a backup must stop. */
	bool goes_on = f->head.kind != REQUEST_LOCK && f->head.kind != REQUEST_BACKUP;

	if (!may_have_effect(f))
		return false;
	f->audit->hung_up = true;
	f->audit->awaits_answer = goes_on;
	make_orphan(au, f, ERR_OK);
	return goes_on;
}

void audit_give_up(struct audit *au)
{
	while (au != NULL && au->orphans != NULL)
		end_orphan(au, au->orphans, NULL);
}

void audit_exit(struct audit *au, struct worker *w, struct flights *flights)
{
	struct flight *f;
	size_t at = 0;

	if (au == NULL)
		worker_exit(w, 0);
	while ((f = flights_next(flights, &at)) != NULL)
		if (may_have_effect(f))
			make_orphan(au, f, ERR_OK);
	audit_give_up(au);
	/* The loop runs on for a moment. A change that began now might get no line. */
	au->exiting = true;
	audit_queue_exit(au->queue);
}

/* --- requests --- */

bool audit_begin(struct audit *au, struct flight *f, struct bytes operation)
{
	/* Two kinds of reads need the name in advance. A watch may be ended because its principal is deleted, and an answer
	 * without an error does not name the principal. */
	if (au == NULL ||
	    (!is_always_audited(f->head.kind) && f->head.kind != REQUEST_WATCH && !f->may_refuse))
		return true;
	f->audit = new_audit_entry(au, f->call->exchange, &f->call->call.match, f->head.kind, operation);
	f->audit->reserved = au->required;
	return !is_always_audited(f->head.kind) ||
	       (!au->exiting && (!au->required || audit_queue_keeps_up(au->queue)));
}

void audit_caller(struct audit *au, struct flight *f, const struct ipc_caller *m)
{
	struct audit_entry *e = au == NULL ? NULL : f != NULL ? f->audit : find_orphan(au, m->id);

	if (e == NULL)
		return;
	e->named = true;
	if (m->name.size > 0 && m->name.size <= sizeof(e->name)) {
		memcpy(e->name, m->name.data, m->name.size);
		e->name_size = m->name.size;
	}
	if (f == NULL && !e->awaits_answer)
		end_orphan(au, e, NULL);
}

static void audit_flight(struct audit *au, struct flight *f, const struct ipc_answer *a)
{
	if (!is_always_audited(f->head.kind)) {
		if (!audit_is_refusal((enum err)a->error))
			return;
		if (f->audit == NULL)
			f->audit = new_audit_entry(
			    au, f->call->exchange, &f->call->call.match, f->head.kind, flight_operation(f));
	}
	if (f->audit != NULL)
		write_audit_entry(au, take_audit_entry(f), a);
}

void audit_answer(struct audit *au, struct flight *f, const struct ipc_answer *a)
{
	struct audit_entry *e;

	if (au == NULL)
		return;
	if (f != NULL)
		audit_flight(au, f, a);
	else if ((e = find_orphan(au, a->id)) != NULL)
		end_orphan(au, e, a);
}

void audit_error(struct audit *au, struct flight *f, enum err e, enum applied applied)
{
	if (may_have_effect(f))
		make_orphan(au, f, e);
	else
		audit_answer(
		    au, f, &(struct ipc_answer){ .error = (uint16_t)e, .applied = (uint8_t)applied });
}

struct audit_entry *audit_hold(struct flight *f)
{
	return f->may_refuse && f->audit != NULL ? take_audit_entry(f) : NULL;
}

void audit_release(struct audit *au, struct audit_entry *e, enum err refusal)
{
	if (e != NULL && refusal != ERR_OK)
		write_audit_entry(au, e, &(struct ipc_answer){ .error = (uint16_t)refusal });
	else
		free(e);
}

void audit_turned_away(
    struct audit *au, const struct exchange *x, const struct match *m, const struct operation *op, enum err e)
{
	if (au == NULL || !audit_is_refusal(e))
		return;
	write_audit_entry(au,
	    new_audit_entry(au, x, m, op != NULL ? op->kind : REQUEST_READ,
		op != NULL ? buf_bytes(&op->txn) : bytes_text("")),
	    &(struct ipc_answer){ .error = (uint16_t)e });
}
