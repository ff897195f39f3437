#ifndef TESTS_SIM_MODEL_TRIAL_H
#define TESTS_SIM_MODEL_TRIAL_H

#include "tests/sim/model.h"

#define MODEL_ITEMS_MAX 512
#define MODEL_FREED_MAX 16

/* A transaction that the model runs. */
struct trial {
	struct model *model;
	struct model_point point; /* after it; its steps see this revision */
	uint64_t before; /* the revision of the state that it found */
	uint64_t guarded; /* the revision that its guards see */
	struct model_reach reach; /* of the steps so far */
	struct kv_result refusal; /* the first one */
	bool failed; /* a step has not passed its condition */
	uint64_t told; /* the revision in its results; 0: that of `point` */
	struct model_item *items; /* of a write. They never move; one that has gone is an ITEM_NONE */
	size_t item_count;
	uint64_t deleted; /* keys that deletes of ranges have found */
	size_t ended; /* keys and claims that have gone with their leases */
	uint64_t ended_cost; /* what the keys that have ended or expired take of the room */
	struct bytes last_ended; /* of those keys */
	struct bytes freed[MODEL_FREED_MAX]; /* names of locks */
	size_t freed_count;
	const struct kv_principal *viewer; /* lists and counts see only what it may read; NULL: everything */
};

/* ---- model_txn.c ---- */

void trial_refuse(struct trial *t, enum err e, uint64_t present);
/* The record of a key or a lock. If there is none, it has only the key. */
struct kv_record trial_get(const struct trial *t, struct bytes key);
/* Writes the next version of a key or a lock. */
void trial_put(struct trial *t, struct kv_record record);
void trial_delete(struct trial *t, struct bytes key);
/* Returns the shortest beginning of a key that ends with the step's separator after its prefix. Empty: there is none. */
struct bytes model_folder(const struct kv_step *s, struct bytes key);

/* ---- model_leases.c ---- */

/* Copies the items of the trial's point into static memory. */
void trial_load_items(struct trial *t);
/* Hands over the locks that were freed, and gives the point its items. */
void trial_finish(struct trial *t);
/* This step has put or deleted this key. */
void trial_set_lifetime(struct trial *t, const struct kv_step *s, struct bytes key);
/* Runs a step from STEP_GRANT on. */
void trial_lease_step(
    struct trial *t, const struct kv_step *s, struct kv_step_result *said, struct buf *records);

/* ---- model_sessions.c ---- */

/* Runs a step that has a verdict. */
void trial_conditional_step(
    struct trial *t, const struct kv_step *s, struct kv_step_result *said, struct buf *records);

/* ---- model_quotas.c ---- */

/* Runs a step that changes quotas or the alarm. */
void trial_quota_step(
    struct trial *t, const struct kv_step *step, struct kv_step_result *result, struct buf *records);
/* Call it after the last change. Refuses the trial if it exceeds a quota, and raises or ends the alarm in its point. */
void trial_judge_quotas(struct trial *t);

/* ---- model_usage.c ---- */

/* Runs STEP_USAGE on the readable records of its prefix, and spoils them. The prefix must not be empty. */
void model_usage_page(const struct kv_step *s, struct kv_record *list, size_t count,
    struct kv_step_result *said, struct buf *records);

/* ---- model_access.c ---- */

/* Runs a step from STEP_PUT_PRINCIPAL on. */
void trial_access_step(
    struct trial *t, const struct kv_step *s, struct kv_step_result *said, struct buf *records);

#endif
