#ifndef WORKER_CONSENSUS_REPAIR_SPARE_SURVEY_H
#define WORKER_CONSENSUS_REPAIR_SPARE_SURVEY_H

#include "worker/consensus/repair/spare_check.h"
#include "worker/replica/base/repair_verdict.h"

/* Asks the members of a damaged node for GET /v1/status. */
struct survey;

/* Borrows the question. */
struct survey *spare_survey_new(const struct spare_check *q);
void spare_survey_free(struct survey *o);
/* A spare_call_fn. A caller is asked only if no known member answers. */
void spare_survey_add_caller(void *arg, struct bytes http);

/* Both ask all addresses once, and block. On success they fill in where the node joins again, and otherwise append to out->why. */
enum repair_verdict spare_survey_judge(struct survey *o, struct spare_answer *out);
bool spare_survey_find_members(struct survey *o, struct spare_answer *out);
/* Like spare_survey_judge(), but only a leader judges, and its reason replaces out->why. If none answers, *out is unchanged. */
enum repair_verdict spare_survey_ask_leader(struct survey *o, struct spare_answer *out);
/* Was there nobody to ask, or did all deny access? */
bool spare_survey_is_futile(const struct survey *o);

#endif
