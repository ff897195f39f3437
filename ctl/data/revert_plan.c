#define _GNU_SOURCE
#include "ctl/data/revert_plan.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ctl/io/draft.h"
#include "ctl/client/failover.h"
#include "ctl/io/input.h"

/* --- Transactions --- */

static FILE *open_spool(void)
{
	const char *directory = draft_temporary_directory();
	SCOPED_TEXT path = xasprintf("%s/holdfast-revert-XXXXXX", directory);
	int fd = mkostemp(path, O_CLOEXEC);
	FILE *f = fd >= 0 && unlink(path) == 0 ? fdopen(fd, "w+") : NULL;

	if (f == NULL)
		quit(EXIT_FAILED, "cannot create a temporary file in %s: %s; set TMPDIR to another directory",
		    directory, strerror(errno));
	return f;
}

static void spool_transaction(struct revert_queue *q)
{
	struct buf line = { 0 };

	if (q->earlier == NULL)
		q->earlier = open_spool();
	doc_put(q->last, &line);
	buf_append_text(&line, "\n");
	if (fwrite(line.data, 1, line.size, q->earlier) != line.size || fflush(q->earlier) != 0)
		quit(EXIT_FAILED, "cannot write the temporary file: %s; set TMPDIR to another directory",
		    strerror(errno));
	buf_free(&line);
	json_decref(q->last);
	q->last = NULL;
}

static size_t count_last_steps(const struct revert_queue *q)
{
	return json_array_size(json_object_get(q->last, "then"));
}

static bool has_room_for_steps(const struct revert_queue *q, size_t steps, size_t bytes)
{
	return count_last_steps(q) + steps <= TRANSACTION_KEYS_MOST &&
	       q->last_bytes + bytes <= TRANSACTION_BYTES_MOST;
}

/* Takes the compare and the step. */
static void add_guarded_step(struct revert_plan *p, struct revert_queue *q, json_t *compare, json_t *step)
{
	size_t bytes =
	    json_dumpb(compare, NULL, 0, JSON_COMPACT) + json_dumpb(step, NULL, 0, JSON_COMPACT) + 2;

	if (q->last != NULL && !has_room_for_steps(q, 1, bytes))
		spool_transaction(q);
	if (q->last == NULL) {
		q->last = json_pack("{s[]s[]}", "if", "then");
		q->last_bytes = 0;
		p->transactions++;
	}
	json_array_append_new(json_object_get(q->last, "if"), compare);
	json_array_append_new(json_object_get(q->last, "then"), step);
	q->last_bytes += bytes;
}

/* A revert that fits one transaction must stay one. */
static void join_queues(struct revert_plan *p)
{
	struct revert_queue *first = &p->shrinking, *second = &p->others;

	if (first->last == NULL || second->last == NULL || second->earlier != NULL ||
	    !has_room_for_steps(first, count_last_steps(second), second->last_bytes))
		return;
	json_array_extend(json_object_get(first->last, "if"), json_object_get(second->last, "if"));
	json_array_extend(json_object_get(first->last, "then"), json_object_get(second->last, "then"));
	json_decref(second->last);
	second->last = NULL;
	p->transactions--;
}

static void rewind_queue(struct revert_queue *q)
{
	if (q->earlier != NULL && fseek(q->earlier, 0, SEEK_SET) != 0)
		quit(EXIT_FAILED, "cannot read the temporary file: %s", strerror(errno));
}

static json_t *take_transaction(struct revert_queue *q)
{
	SCOPED_BUF line = { 0 };
	json_t *next = q->last;

	if (q->earlier == NULL || !input_line(q->earlier, &line))
		q->last = NULL;
	else if ((next = doc_parse(buf_bytes(&line))) == NULL)
		quit(EXIT_FAILED, "the temporary file is corrupt");
	return next;
}

static void free_queue(struct revert_queue *q)
{
	json_decref(q->last);
	if (q->earlier != NULL)
		fclose(q->earlier);
}

json_t *revert_copy_name(const json_t *record)
{
	return json_pack(
	    "{sO*sO*}", "key", json_object_get(record, "key"), "key64", json_object_get(record, "key64"));
}

static json_t *make_restoring_put(const json_t *old)
{
	static const char *const kept[] = { "content_type", "flags", "lease" };
	json_t *put = revert_copy_name(old);
	struct buf value = { 0 };

	/* With JSON's escapes, a large value could exceed the limit of a body. */
	doc_bytes(old, "value", &value);
	doc_set_base64(put, "value", buf_bytes(&value));
	buf_free(&value);
	for (size_t i = 0; i < countof(kept); i++)
		if (doc_has(old, kept[i]))
			json_object_set(put, kept[i], json_object_get(old, kept[i]));
	return json_pack("{so}", "put", put);
}

static size_t size_of_record_value(const json_t *record)
{
	SCOPED_BUF value = { 0 };

	return doc_bytes(record, "value", &value) ? value.size : 0;
}

static bool is_shrinking(const struct revert_change *c)
{
	return c->old == NULL ||
	       (c->present != NULL && size_of_record_value(c->old) < size_of_record_value(c->present));
}

static void plan_change(struct revert_plan *p, const struct revert_change *c)
{
	json_t *compare = revert_copy_name(c->name);

	json_object_set_new(compare, "modify", json_pack("{sI}", "=", doc_number(c->present, "modify")));
	add_guarded_step(p, is_shrinking(c) ? &p->shrinking : &p->others, compare,
	    c->old != NULL ? make_restoring_put(c->old)
			   : json_pack("{so}", "delete", revert_copy_name(c->name)));
}

/* --- What becomes of one key --- */

/* Returns why no key can be put on this lease, as a string. Otherwise it returns whether the lease's keys outlast it. */
static const json_t *look_up_lease(struct revert_plan *p, const char *id)
{
	if (p->leases == NULL)
		p->leases = json_object();
	if (json_object_get(p->leases, id) == NULL) {
		struct query q = query_new("GET", "/v1/leases/");
		struct verdict v;

		percent_encode(&q.target, bytes_text(id));
		query_number(&q, "limit", 1);
		v = failover_try(&q);
		if (v.status != EXIT_ABSENT && v.trip->status != 403)
			verdict_require(&v);
		json_object_set_new(p->leases, id,
		    v.status == EXIT_OK
			? json_boolean(strcmp(doc_text(trip_json(v.trip), "end"), "detach") == 0)
			: json_sprintf(
			      "its lease %s %s", id, v.status == EXIT_ABSENT ? "has ended" : "is not yours"));
		verdict_free(&v);
	}
	return json_object_get(p->leases, id);
}

static bool are_records_alike(const json_t *a, const json_t *b)
{
	static const char *const members[] = { "value", "value64", "content_type", "content_type64", "flags",
		"lease", "expires" };

	if (a == NULL || b == NULL)
		return a == b;
	for (size_t i = 0; i < countof(members); i++) {
		const json_t *ours = json_object_get(a, members[i]), *theirs = json_object_get(b, members[i]);

		if (ours != theirs && !json_equal(ours, theirs))
			return false;
	}
	return true;
}

/* Removes a time to live, or a lease that cannot be used any more, from the old record. Returns the reason, or NULL. */
static const char *drop_lost_lifetime(struct revert_plan *p, json_t *old)
{
	const char *why =
	    doc_has(old, "lease") ? json_string_value(look_up_lease(p, doc_text(old, "lease"))) : NULL;

	if (why != NULL)
		json_object_del(old, "lease");
	return json_object_del(old, "expires") == 0 ? "it had a time to live" : why;
}

/* A lease whose keys outlast it acts as a lock on them, like a session. If its owner has released the key since, the revert must not
 * lock it again: the owner would never release it a second time. */
static bool drop_released_hold(struct revert_plan *p, json_t *old, const json_t *present)
{
	const char *id = doc_text(old, "lease");

	return *id != '\0' && strcmp(id, doc_text(present, "lease")) != 0 &&
	       json_is_true(look_up_lease(p, id)) && json_object_del(old, "lease") == 0;
}

/* To take a key from a session would leave its owner believing that it has the lock. Another principal's lease may be one. */
static bool is_newly_held(struct revert_plan *p, const json_t *old, const json_t *present)
{
	const char *id = doc_text(present, "lease");

	return *id != '\0' && strcmp(id, doc_text(old, "lease")) != 0 && !json_is_false(look_up_lease(p, id));
}

void revert_plan_key(
    struct revert_plan *p, const json_t *name, json_t *old, const json_t *present, const char *overwriter)
{
	struct revert_change c = { .name = name, .old = old, .present = present };
	const char *lost;

	if (are_records_alike(old, present))
		return;
	c.note = lost = drop_lost_lifetime(p, old);
	if (drop_released_hold(p, old, present))
		c.note = "without the lease that held it";
	if (doc_drop_unprintable_type(old) && lost == NULL)
		c.note = "without its content type, which is not printable ASCII";
	/* An earlier run may have done all that can be done. */
	if (are_records_alike(old, present))
		return;
	c.action = lost != NULL && !p->detaches ? REVERT_SKIP
		   : old == NULL                ? REVERT_DELETE
		   : present == NULL            ? REVERT_RESTORE
						: REVERT_CHANGE;
	if (overwriter != NULL) {
		c.action = REVERT_SKIP;
		c.note = overwriter;
		p->overwritten++;
	} else if (is_newly_held(p, old, present)) {
		c.action = REVERT_SKIP;
		c.note = "a session or another principal's lease holds it now";
		p->held++;
	}
	p->keys[c.action]++;
	if (c.action != REVERT_SKIP)
		plan_change(p, &c);
	p->on_change(p->arg, &c);
}

void revert_plan_seal(struct revert_plan *p)
{
	join_queues(p);
	rewind_queue(&p->shrinking);
	rewind_queue(&p->others);
}

json_t *revert_plan_next(struct revert_plan *p)
{
	json_t *next = take_transaction(&p->shrinking);

	return next != NULL ? next : take_transaction(&p->others);
}

void revert_plan_free(struct revert_plan *p)
{
	json_decref(p->leases);
	free_queue(&p->shrinking);
	free_queue(&p->others);
}
