#ifndef WORKER_OFFLINE_TARGET_INPUT_H
#define WORKER_OFFLINE_TARGET_INPUT_H

#include "common/conf/conf.h"
#include "common/report/log_limit.h"
#include "worker/backup/chain/restore_plan.h"
#include "worker/backup/target/credential_source.h"
#include "worker/kv/image/image.h"

/* The continuous backup that a restore or a standby reads, with the keys of [backup]. It must not be moved. */
struct target_input {
	struct playback playback;
	struct credential_source *credentials;
	struct restore_plan plan;
	struct kv_meta meta; /* of the state that was loaded */
	bool has_failed; /* that load */
	bool has_waited; /* for a heartbeat */
	struct instant told; /* when progress was last logged */
	struct log_limit foreign_lines;
};

/* A wrong URL ends the process. The supervisor has checked the keys, and a standby may lack them. */
void target_input_open(struct target_input *in, const struct conf *c, const char *url);
void target_input_close(struct target_input *in);
/* Explains the last error; borrowed. */
const char *target_input_why(const struct target_input *in);
/* Returns the status to end with. */
int target_input_status(enum err e);

/* Makes the plan for the playback's goal. */
enum err target_input_plan(struct target_input *in);
/* Runs the plan, and describes the result as if it came from a backup. */
enum err target_input_load(struct target_input *in, struct table *t, struct image_head *head);
/* Logs the error of the load, if it had one. True: load another table. */
bool target_input_fall_back(struct target_input *in);
/* Prints the point that was loaded, and the age of its history's heartbeat. Warns of histories that may have later writes. */
void target_input_report(const struct target_input *in);

#endif
