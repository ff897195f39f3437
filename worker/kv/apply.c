#include <assert.h>

#include "worker/kv/format/redact.h"
#include "worker/kv/txn/allowance.h"
#include "worker/kv/txn/check.h"
#include "worker/kv/hash.h"
#include "worker/kv/settings.h"
#include "worker/kv/meta.h"
#include "worker/kv/txn/run.h"
#include "worker/kv/tokens.h"

static void refuse_command(struct buf *result, uint64_t revision, enum err e)
{
	kv_result_put(result, &(struct kv_result){ .error = (uint16_t)e, .revision = revision });
}

/* False: it is malformed, or the command has none. */
static bool read_person(const struct kv_command *command, struct kv_person *out)
{
	struct reader r = reader_of(command->person);

	kv_person_get(&r, out);
	return reader_done(&r) && out->issuer.size <= KV_NAME_BYTES_MAX && out->name.size > 0 &&
	       out->name.size <= KV_USER_NAME_BYTES_MAX && !bytes_has(out->name, 0);
}

static enum err check_command(const struct kv *kv, struct bytes encoded, struct kv_command *out)
{
	unsigned known_flags = (kv->meta.level >= FEATURE_LEVEL_ACCESS ? KV_GENERATION : 0U) |
			       (kv->meta.level >= FEATURE_LEVEL_LARGE_DELETES ? KV_ROOM : 0U) |
			       (kv->meta.level >= FEATURE_LEVEL_BROWSING ? KV_WALL_TIME : 0U) |
			       (kv->meta.level >= FEATURE_LEVEL_ALLOWANCES ? KV_ALLOWANCE : 0U) |
			       (kv->meta.level >= FEATURE_LEVEL_ISSUERS ? KV_PERSON : 0U);
	struct reader r = reader_of(encoded);

	kv_command_get(&r, out);
	if (!reader_done(&r) || (out->flags & ~known_flags) != 0 || out->token.size > kv->limits->token_bytes)
		return ERR_BAD_REQUEST;
	if ((out->flags & KV_PERSON) != 0 && !read_person(out, &(struct kv_person){ 0 }))
		return ERR_BAD_REQUEST;
	return check_rules(out->txn, true, kv->meta.level);
}

/* If the grants have changed since, a list in the first result may have keys that the caller can no longer read. */
static enum err permit_repetition(
    const struct kv *kv, const struct permit *p, struct bytes txn, uint64_t first_index)
{
	if (p->limited == NULL || (reach_written(p->limited->reach) < first_index &&
				      principals_enforced(kv->principals) < first_index))
		return ERR_OK;
	return permit_txn(p, txn, true);
}

static enum err repeat_first_result(
    struct kv *kv, const struct permit *p, struct bytes first, struct buf *result)
{
	struct reader r = reader_of(first);
	struct kv_result again;

	buf_clear(&kv->scratch);
	if (p->hides_authors && redact_result(first, REDACT_AUTHORS, &kv->scratch))
		r = reader_of(buf_bytes(&kv->scratch));
	kv_result_get(&r, &again);
	if (!reader_done(&r))
		return ERR_DAMAGED;
	again.replayed = 1;
	kv_result_put(result, &again);
	return ERR_OK;
}

static enum err apply_once(struct kv *kv, struct token_use *use, struct bytes txn, uint64_t alive,
    const struct run_entry *entry, struct buf *result)
{
	struct kv_changes *changes = entry->changes;
	size_t start = result->size;
	struct bytes first;
	bool done;
	enum err e = tokens_find(kv, use, changes, &first);

	if (e == ERR_OK && (e = permit_repetition(kv, &entry->permit, txn, use->first_index)) == ERR_OK)
		return repeat_first_result(kv, &entry->permit, first, result);
	if (permit_is_refusal(e)) {
		permit_put_refusal(&entry->permit, e, kv->meta.revision, result);
		return ERR_OK;
	}
	/* Only a new token needs room; a repeated request was answered above. */
	if (e == ERR_NOT_FOUND && alive >= kv->tokens_max)
		e = ERR_TOKENS_FULL;
	if (e == ERR_TOKEN_REUSED || e == ERR_TOKENS_FULL) {
		refuse_command(result, meta_next_revision(&kv->meta, false), e);
		return ERR_OK;
	}
	if (e != ERR_NOT_FOUND)
		return e;
	e = run_txn(kv, txn, entry, result, &done);
	if (e != ERR_OK || !done)
		return e;
	return tokens_remember(kv, use, buf_bytes_from(result, start), changes);
}

/* The name is stored, because the number of a deleted principal means nothing. A node and the anonymous principal are no authors. */
static void put_entry_byline(
    const struct kv *kv, uint64_t principal, const struct kv_person *person, struct buf *to)
{
	const struct principal *p = principal != 0 ? principal_by_number(kv->principals, principal) : NULL;

	byline_put(to, &(struct byline){ .wall_ms = kv->entry_wall_ms });
	if (person != NULL)
		byline_put_author(to, (struct author){ person->name, person->issuer });
	else if (p != NULL)
		buf_append(to, p->is.name);
}

/* The node that took the request may have lagged behind the change of an issuer. */
static bool admit_person(struct kv *kv, const struct kv_person *person, struct buf *result)
{
	if (principals_enforced(kv->principals) == 0 || principals_accept_person(kv->principals, person))
		return true;
	buf_clear(&kv->needs);
	permit_put_refusal(
	    &(struct permit){ .needs = &kv->needs }, ERR_UNAUTHENTICATED, kv->meta.revision, result);
	return false;
}

static enum err run_command(
    struct kv *kv, const struct kv_command *command, struct run_entry *entry, struct buf *result)
{
	struct kv_person person;
	const bool has_person = (command->flags & KV_PERSON) != 0 && read_person(command, &person);
	uint64_t alive;
	bool done;
	enum err e;

	entry->caller = (struct kv_caller){ command->principal, command->generation };
	entry->room = (command->flags & KV_ROOM) != 0 ? command->room : KV_DELETE_ROOM_MAX;
	entry->for_token = command->token.size > 0;
	/* A recreated cluster repeats indexes and log times, but an incarnation is random. Copies of one node differ in the time. */
	if (kv->meta.level >= FEATURE_LEVEL_FRESH_IDS)
		entry->id_seed = command->origin_incarnation ^ kv->entry_wall_ms;
	/* Before the token: a revoked principal does not get its first answer again. */
	if ((has_person && !admit_person(kv, &person, result)) ||
	    !run_admit_caller(kv, entry->caller, command->txn, &entry->permit, result))
		return ERR_OK;
	if (kv->meta.level >= FEATURE_LEVEL_BYLINES)
		put_entry_byline(
		    kv, command->principal, has_person ? &person : NULL, &entry->changes->byline);
	/* Sweep first: the number of tokens that remain decides whether there is room for this one. */
	if ((e = tokens_sweep(kv, entry->time_ms, entry->changes, &alive)) != ERR_OK)
		return e;
	if (!entry->for_token)
		return run_txn(kv, command->txn, entry, result, &done);
	struct token_use use = {
		.principal = command->principal,
		.token = command->token,
		.operation = hash_bytes(command->txn),
		.index = entry->index,
		.time_ms = entry->time_ms,
	};
	return apply_once(kv, &use, command->txn, alive, entry, result);
}

enum err kv_apply_command(struct kv *kv, uint64_t index, uint64_t time_ms, struct bytes encoded,
    struct kv_changes *changes, struct buf *result)
{
	struct kv_command command;
	struct run_entry entry = { .changes = changes, .index = index, .time_ms = time_ms };
	struct kv_result excess = { .error = ERR_ALLOWANCE,
		.revision = meta_next_revision(&kv->meta, false) };
	const struct kv_tally tally = kv->tally;
	size_t start = result->size;
	enum err e;

	assert(index == kv->meta.applied_index + 1);
	kv_changes_clear(changes);
	if ((e = check_command(kv, encoded, &command)) != ERR_OK) {
		refuse_command(result, meta_next_revision(&kv->meta, false), e);
		return ERR_OK;
	}
	kv->entry_wall_ms = (command.flags & KV_WALL_TIME) != 0 ? command.wall_ms : 0;
	if ((e = run_command(kv, &command, &entry, result)) != ERR_OK || (command.flags & KV_ALLOWANCE) == 0)
		return e;
	if ((excess.present = allowance_cost(changes)) > command.allowance) {
		kv_changes_clear(changes);
		kv->tally = tally;
		result->size = start;
		kv_result_put(result, &excess);
	}
	return ERR_OK;
}

static const char members_key[] = "members";

enum err kv_apply_members(
    struct kv *kv, uint64_t index, struct bytes members, unsigned level, struct kv_changes *changes)
{
	struct bytes old;
	enum err e;

	assert(index == kv->meta.applied_index + 1);
	kv_changes_clear(changes);
	e = changes_begin(changes, kv->table, TABLE_MEMBERS, bytes_text(members_key), &old);
	if (e != ERR_OK)
		return e;
	members_record_put(&changes->bytes, &(struct members_record){ index, members });
	changes_end(changes);
	return setting_raise(kv, SETTING_LEVEL, &(uint64_t){ level }, changes);
}

enum err kv_members(struct kv *kv, uint64_t *index, struct buf *members)
{
	struct members_record found;
	struct bytes record;
	enum err e;

	view_present(&kv->view, NULL); /* read what is written, without changes in progress */
	e = view_get(&kv->view, TABLE_MEMBERS, bytes_text(members_key), &record);
	if (e != ERR_OK || (e = members_record_get(record, &found)) != ERR_OK)
		return e;
	*index = found.index;
	buf_append(members, found.members);
	return ERR_OK;
}
