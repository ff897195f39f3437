#include "worker/replica/requests/answer.h"

#include <stdlib.h>

#include "worker/kv/access/identify.h"
#include "worker/replica/requests/admin/hash_digest.h"
#include "worker/replica/requests/timing.h"

struct prompts {
	struct prompt *list;
	size_t count, cap;
};

void answer_init(struct replica *r)
{
	r->prompts = xcalloc(1, sizeof(*r->prompts));
}

uint64_t leader_age_ms(const struct replica *r)
{
	struct raft_view v;

	if (r->raft == NULL)
		return 0;
	v = raft_view(r->raft);
	if (v.role == RAFT_LEADER)
		return 0;
	return v.heard.ns == 0 ? UINT64_MAX : (uint64_t)span_to_ms(instant_between(v.heard, r->now));
}

void answer_at_turn_end(struct replica *r, const struct prompt *p)
{
	if (r->prompts->count == r->prompts->cap) {
		r->prompts->cap = r->prompts->cap == 0 ? 16 : r->prompts->cap * 2;
		r->prompts->list = xreallocarray(r->prompts->list, r->prompts->cap, sizeof(struct prompt));
	}
	wake_parts(r, WAKE_ALL);
	r->prompts->list[r->prompts->count] = *p;
	r->prompts->list[r->prompts->count++].text = xstrdup(p->text != NULL ? p->text : "");
}

void answer_turn(struct replica *r, bool can_judge)
{
	struct buf status = { 0 }, keyed = { 0 }; /* encoded only once for all prompts of the turn */

	for (size_t i = 0; i < r->prompts->count; i++) {
		struct prompt *p = &r->prompts->list[i];
		struct ipc_answer a = {
			.id = p->id,
			.error = (uint16_t)p->error,
			.unled = p->unled,
			.refused_by = (uint8_t)p->refused_by,
			.revision = r->meta.revision,
			.text = bytes_text(p->text),
		};

		if (p->error == ERR_OK) {
			if (status.size == 0)
				r->put_status(r, &status);
			a.result = hash_digest_guard(r, can_judge, p->caller, buf_bytes(&status), &keyed);
		}
		r->env.answer(r->env.arg, p->client, &a);
		free((char *)p->text);
	}
	r->prompts->count = 0;
	buf_free(&status);
	buf_free(&keyed);
}

void answer_forget(struct replica *r, uint32_t client)
{
	size_t kept = 0;

	for (size_t i = 0; i < r->prompts->count; i++)
		if (r->prompts->list[i].client != client)
			r->prompts->list[kept++] = r->prompts->list[i];
		else
			free((char *)r->prompts->list[i].text);
	r->prompts->count = kept;
}

void answer_fini(struct replica *r)
{
	for (size_t i = 0; i < r->prompts->count; i++)
		free((char *)r->prompts->list[i].text);
	free(r->prompts->list);
}

size_t answer_count(const struct replica *r)
{
	return r->prompts->count;
}

static void tell_asker(struct replica *r, const struct pending *p, const struct ipc_answer *a)
{
	struct peer_tell m = { p->remote_start, p->id, a->error, a->revision, a->result, a->applied, a->text,
		a->principal };

	wire_put_u8(&r->frame, PEER_TELL);
	peer_tell_put(&r->frame, &m);
	send_frame(r, p->remote);
}

static struct bytes name_of_caller(const struct replica *r, const struct pending *p)
{
	const struct principal *caller =
	    p->stranger ? NULL : principal_by_number(r->principals, p->caller.principal);

	return caller == NULL ? (struct bytes){ NULL, 0 } : caller->is.name;
}

static bool shows_common_name(struct bytes credential)
{
	struct reader r = reader_of(credential);

	if (wire_get_u8(&r) != CREDENTIAL_CERTIFICATE)
		return false;
	while (r.left > 0 && !r.bad)
		if (bytes_begins(wire_get_bytes(&r), bytes_of("", 1)))
			return true;
	return false;
}

/* etcd has an error for each of these. */
static enum etcd_jwt_fault find_etcd_jwt_fault(const struct replica *r, struct bytes credential)
{
	struct kv_bearer bearer;
	struct kv_person person;

	if (!kv_credential_bearer(credential, &bearer, &person) || person.issuer.size > 0 ||
	    (principals_settings(r->principals) & CLUSTER_ETCD_JWTS) == 0 ||
	    principals_know_expired(r->principals, credential))
		return ETCD_JWT_NO_FAULT;
	if (person.stamp == 0)
		return ETCD_JWT_REVISION_ZERO;
	return person.stamp < principals_revision(r->principals) ? ETCD_JWT_OLD_REVISION
								 : ETCD_JWT_UNKNOWN_USER;
}

void answer_by(struct replica *r, struct pending *p, struct ipc_answer *a)
{
	/* The node to which a request was relayed knows the name better. */
	if (p->stage != STAGE_PASSED && a->principal.size == 0 &&
	    (p->kind != REQUEST_READ || a->error != ERR_OK))
		a->principal = name_of_caller(r, p);
	a->refused_by = (uint8_t)p->refused_by;
	a->token_expired = a->error == ERR_UNAUTHENTICATED &&
			   principals_know_expired(r->principals, buf_bytes(&p->credential));
	if (p->remote != 0) {
		tell_asker(r, p, a);
	} else if (p->take != NULL) {
		wake_parts(r, p->client == CLIENT_SELF ? WAKE_ALL : WAKE_STREAM);
		p->take(r, p->take_arg, a);
	} else {
		/* An answer to another node (TELL) has no fields for these. */
		a->unled = p->unled;
		a->unknown_user =
		    a->error == ERR_UNAUTHENTICATED && shows_common_name(buf_bytes(&p->credential));
		if (a->error == ERR_UNAUTHENTICATED)
			a->etcd_jwt_fault = (uint8_t)find_etcd_jwt_fault(r, buf_bytes(&p->credential));
		a->flow = p->flow;
		a->work_us = p->work_us;
		timing_put(r, p, a);
		r->env.answer(r->env.arg, p->client, a);
	}
	pending_free(r->pendings, p);
}

void answer_error(struct replica *r, struct pending *p, enum err e, enum applied applied, const char *text)
{
	if (p->kind == REQUEST_WRITE && (e == ERR_TIMEOUT || e == ERR_NO_LEADER || e == ERR_LOST))
		metric_add(r->metrics->etcd_server_proposals_failed_total, 1);
	answer_by(r, p,
	    &(struct ipc_answer){
		.id = p->id,
		.error = (uint16_t)e,
		.applied = (uint8_t)applied,
		.revision = r->meta.revision,
		.text = bytes_text(text),
	    });
}

void answer_refusal(struct replica *r, struct pending *p, enum limit which, enum err e, const char *text)
{
	p->refused_by = which;
	answer_error(r, p, e, APPLIED_NO, text);
}

void answer_result(struct replica *r, struct pending *p, struct bytes result, uint64_t revision)
{
	answer_by(r, p,
	    &(struct ipc_answer){
		.id = p->id, .revision = revision, .age_ms = leader_age_ms(r), .result = result });
}

void answer_status(struct replica *r, struct pending *p)
{
	struct buf status = { 0 };

	r->put_status(r, &status);
	answer_result(r, p, buf_bytes(&status), r->meta.revision);
	buf_free(&status);
}
