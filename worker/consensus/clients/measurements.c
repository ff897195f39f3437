#include "worker/consensus/clients/measurements.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/limits/limit.h"
#include "common/net/flow.h"
#include "common/report/log.h"
#include "worker/consensus/clients/ranking.h"
#include "worker/kv/format/format.h"

struct measurement {
	struct measurements *all;
	struct ipc *asker; /* NULL: the slot is free */
	uint64_t id; /* of the asker's request */
	uint64_t sample; /* names the reports of held memory that were asked for at its beginning; 0: none */
	uint32_t seconds;
	enum hot_scope scope;
	struct blob *credential;
	struct loop_timer *end;
	struct ranking keys, clients;
};

struct measurements {
	struct worker *worker;
	struct replica *replica;
	void (*tell)(void *arg, uint64_t sample);
	void *arg;
	uint64_t samples; /* so far */
	enum hot_scope scope; /* the widest among the slots */
	struct measurement slots[MEASUREMENTS_MAX];
	struct buf subject, address; /* kept to reuse their memory */
};

struct measurements *measurements_new(
    struct worker *w, struct replica *r, void (*tell)(void *arg, uint64_t sample), void *arg)
{
	struct measurements *all = xcalloc(1, sizeof(*all));

	*all = (struct measurements){ .worker = w, .replica = r, .tell = tell, .arg = arg };
	return all;
}

enum hot_scope measurements_scope(const struct measurements *all)
{
	return all->scope;
}

static void update_measured_scope(struct measurements *all, uint64_t sample)
{
	const enum hot_scope before = all->scope;

	all->scope = HOT_NOTHING;
	for (size_t i = 0; i < MEASUREMENTS_MAX; i++)
		if (all->slots[i].scope > all->scope)
			all->scope = all->slots[i].scope;
	if (all->scope != before || sample != 0)
		all->tell(all->arg, sample);
}

/* --- the end --- */

static void end_measurement(struct measurement *m)
{
	struct measurements *all = m->all;

	blob_unref(m->credential);
	loop_timer_free(m->end);
	ranking_clear(&m->keys);
	ranking_clear(&m->clients);
	*m = (struct measurement){ 0 };
	update_measured_scope(all, 0);
}

static void report_measurement(const struct measurement *m)
{
	struct buf total = { 0 }, keys = { 0 }, clients = { 0 }, report = { 0 };

	hot_item_put(&total, &m->clients.total);
	ranking_put(&m->keys, &keys);
	ranking_put(&m->clients, &clients);
	hot_report_put(&report,
	    &(struct hot_report){ m->seconds, buf_bytes(&total), buf_bytes(&keys), buf_bytes(&clients) });
	ipc_send_measured(m->asker, &(struct ipc_measured){ m->id, buf_bytes(&report) });
	buf_free(&total);
	buf_free(&keys);
	buf_free(&clients);
	buf_free(&report);
}

static void refuse_measurement(
    const struct measurements *all, struct ipc *asker, uint64_t id, enum err e, const char *why)
{
	ipc_send_answer(asker, &(struct ipc_answer){ .id = id,
				   .error = (uint8_t)e,
				   .refused_by = e == ERR_BUSY ? LIMIT_ADMIN_JOBS : LIMIT_NONE,
				   .revision = replica_view(all->replica).revision,
				   .text = bytes_text(why) });
}

/* Anybody may begin a measurement on a node that has yet to join its cluster. */
static void on_measurement_over(void *arg)
{
	struct measurement *m = arg;
	enum err e = replica_check_admin(m->all->replica, blob_bytes(m->credential));

	if (e == ERR_OK)
		report_measurement(m);
	else
		refuse_measurement(m->all, m->asker, m->id, e,
		    "permissions changed during the measurement; retry as an admin");
	end_measurement(m);
}

void measurements_cancel(struct measurements *all, const struct ipc *asker, uint64_t id)
{
	for (size_t i = 0; i < MEASUREMENTS_MAX && all->scope != HOT_NOTHING; i++)
		if (all->slots[i].asker == asker && all->slots[i].id == id)
			end_measurement(&all->slots[i]);
}

void measurements_forget(struct measurements *all, const struct ipc *asker)
{
	for (size_t i = 0; i < MEASUREMENTS_MAX; i++)
		if (all->slots[i].asker == asker)
			end_measurement(&all->slots[i]);
}

/* --- the beginning --- */

static struct measurement *find_free_measurement(struct measurements *all)
{
	for (size_t i = 0; i < MEASUREMENTS_MAX; i++)
		if (all->slots[i].asker == NULL)
			return &all->slots[i];
	return NULL;
}

void measurements_begin(struct measurements *all, struct ipc *asker, const struct ipc_measure *asked)
{
	struct measurement *m = find_free_measurement(all);
	struct loop *loop = all->worker->loop;
	char why[128];

	if (m == NULL) {
		snprintf(why, sizeof(why),
		    "%d measurements are already running on this node; try again later", MEASUREMENTS_MAX);
		refuse_measurement(all, asker, asked->id, ERR_BUSY, why);
		return;
	}
	*m = (struct measurement){ .all = all,
		.asker = asker,
		.id = asked->id,
		.sample = asked->scope == HOT_CLIENTS ? ++all->samples : 0,
		.seconds = asked->seconds,
		.scope = (enum hot_scope)asked->scope,
		.credential = blob_new(asked->credential),
		.end = loop_timer_new(loop, on_measurement_over, m) };
	loop_timer_set(m->end, instant_add(loop_now(loop), span_ms((int64_t)asked->seconds * 1000)));
	update_measured_scope(all, m->sample);
	/* holdfastctl top and the web UI measure clients again and again, which would flood the log. */
	if (m->scope == HOT_CLIENTS)
		log_debug("measuring load by client seconds=%" PRIu32, asked->seconds);
	else
		log_info("measuring load by key and client seconds=%" PRIu32, asked->seconds);
}

/* --- costs --- */

/* `principal` is NULL if the client's token is not known. The result may borrow from all->address. */
static struct hot_subject name_measured_client(struct measurements *all, enum hot_scope scope,
    const struct ipc_cost *cost, const struct kv_principal *principal)
{
	struct hot_subject s = { .kind = HOT_ADDRESS };

	if (principal != NULL && (scope == HOT_CLIENTS_AND_KEYS || principal->number != 0))
		s.principal = principal->name;
	if (scope == HOT_CLIENTS_AND_KEYS) {
		s.name = cost->name;
	} else if (s.principal.size == 0) {
		buf_clear(&all->address);
		buf_append_text(&all->address, flow_name(cost->flow).text);
		s.name = buf_bytes(&all->address);
	}
	return s;
}

static void rank_cost(
    struct measurements *all, struct ranking *ranking, struct hot_subject subject, const struct ipc_cost *c)
{
	buf_clear(&all->subject);
	hot_subject_put(&all->subject, &subject);
	ranking_add(ranking, &(struct hot_item){ .requests = c->requests,
				 .bytes = c->bytes,
				 .work_us = c->work_us,
				 .answers = c->answers,
				 .wait_us = c->wait_us,
				 .wait_max_us = c->wait_us,
				 .held_bytes = c->held_bytes,
				 .subject = buf_bytes(&all->subject) });
}

void measurements_add(struct measurements *all, const struct ipc_cost *cost)
{
	const bool of_client = cost->kind == HOT_ADDRESS;
	const struct kv_principal *p = of_client ? replica_identify(all->replica, cost->credential) : NULL;

	for (struct measurement *m = all->slots; m < all->slots + MEASUREMENTS_MAX; m++) {
		if (m->scope == HOT_NOTHING || (cost->sample != 0 && cost->sample != m->sample))
			continue;
		/* An HTTP worker names the address only once it knows that keys are measured. */
		if (m->scope == HOT_CLIENTS_AND_KEYS && of_client && cost->name.size == 0)
			continue;
		if (of_client)
			rank_cost(all, &m->clients, name_measured_client(all, m->scope, cost, p), cost);
		else if (m->scope == HOT_CLIENTS_AND_KEYS)
			rank_cost(all, &m->keys,
			    (struct hot_subject){ .kind = cost->kind, .name = cost->name }, cost);
	}
}
