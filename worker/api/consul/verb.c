#include "worker/api/consul/verb.h"

/* No key has this lease. */
#define NO_HOLDER UINT64_MAX

static const struct {
	const char *name;
	bool writes;
} verbs[] = {
#define VERB(NAME, name, writes) { name, writes },
#include "worker/api/consul/verb.def"
#undef VERB
};

enum consul_verb consul_verb_named(struct bytes name)
{
	enum consul_verb verb = 0;

	while (verb < VERB_UNKNOWN && !bytes_equal(name, bytes_text(verbs[verb].name)))
		verb++;
	return verb;
}

bool consul_verb_writes(enum consul_verb verb)
{
	return verb < VERB_UNKNOWN && verbs[verb].writes;
}

static struct kv_step step_that_sets(const struct consul_op *o, uint16_t option, bool returns_key)
{
	struct kv_step s = { .kind = STEP_SET,
		.value = o->value,
		.flags = (uint8_t)((option != 0 ? KV_EXTENDED : 0) | (returns_key ? KV_KEYS_ONLY : 0)),
		.options = option };

	if (option == KV_IF_MODIFY)
		s.number = o->index;
	else if (option != 0)
		s.lease = consul_lease_of_uuid(o->session);
	/* In a release, Consul refuses only an empty session. Any other text is a session that does not hold the key. */
	if (option == KV_RELEASE && s.lease == 0 && o->session.size > 0)
		s.lease = KV_LEASE_ID_MAX;
	kv_step_set_flags(&s, o->flags);
	return s;
}

static struct kv_step step_that_checks(uint16_t option, uint64_t number)
{
	return (struct kv_step){
		.kind = STEP_CHECK, .flags = KV_EXTENDED | KV_KEYS_ONLY, .options = option, .number = number
	};
}

static uint64_t holder_named(struct bytes session)
{
	uint64_t lease = consul_lease_of_uuid(session);

	return lease == 0 && session.size > 0 ? NO_HOLDER : lease;
}

static struct kv_step step_of_verb(const struct consul_op *o, bool returns_key)
{
	switch (o->verb) {
	case VERB_SET:
		return step_that_sets(o, 0, returns_key);
	case VERB_CAS:
		return step_that_sets(o, KV_IF_MODIFY, returns_key);
	case VERB_LOCK:
		return step_that_sets(o, KV_ACQUIRE, returns_key);
	case VERB_UNLOCK:
		return step_that_sets(o, KV_RELEASE, returns_key);
	case VERB_DELETE:
		return (struct kv_step){ .kind = STEP_DELETE };
	case VERB_DELETE_CAS:
		return (struct kv_step){ .kind = STEP_DELETE_IF, .flags = KV_EXTENDED, .number = o->index };
	case VERB_DELETE_TREE:
		return (struct kv_step){ .kind = STEP_DELETE_RANGE };
	case VERB_GET:
		return (struct kv_step){ .kind = STEP_CHECK };
	case VERB_GET_OR_EMPTY:
		return (struct kv_step){ .kind = STEP_GET };
	case VERB_GET_TREE:
		return (struct kv_step){ .kind = STEP_SELECT, .limit = o->limit };
	case VERB_CHECK_INDEX:
		return step_that_checks(KV_IF_MODIFY, o->index);
	case VERB_CHECK_SESSION:
		return step_that_checks(KV_IF_HOLDER, holder_named(o->session));
	case VERB_CHECK_NOT_EXISTS:
		return step_that_checks(KV_IF_ABSENT, 0);
	case VERB_UNKNOWN:
		break;
	}
	return step_that_checks(KV_IF_HOLDER, NO_HOLDER);
}

void consul_put_step(struct buf *steps, const struct consul_op *o, bool returns_key)
{
	struct kv_step s = step_of_verb(o, returns_key);
	struct buf everything = { 0 };

	s.key = o->key;
	if (s.kind == STEP_SELECT) {
		kv_selection_put(&everything, &(struct kv_selection){ 0 });
		s.value = buf_bytes(&everything);
	}
	kv_step_put(steps, &s);
	buf_free(&everything);
}

enum kv_verdict consul_verdict(const struct kv_step_result *step)
{
	bool judged = step->kind == STEP_SET || step->kind == STEP_DELETE_IF || step->kind == STEP_CHECK;

	return judged ? (enum kv_verdict)step->verdict : VERDICT_PASSED;
}

enum kv_verdict consul_first_verdict(const struct kv_result *r)
{
	struct reader steps = reader_of(r->steps);
	struct kv_step_result first;

	kv_step_result_get(&steps, &first);
	return consul_verdict(&first);
}
