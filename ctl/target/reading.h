#ifndef CTL_TARGET_READING_H
#define CTL_TARGET_READING_H

#include "ctl/client/doc.h"
#include "ctl/io/progress.h"
#include "worker/backup/chain/restore_plan.h"
#include "worker/backup/target/credential_source.h"
#include "worker/kv/table/tables.h"

/* The target of a continuous backup, with the keys of --credentials and --identity. It must not be moved. */
struct target_reading {
	struct playback playback;
	char *root; /* the URL without the name of a history */
	struct credential_source *credentials;
	struct tables *tables;
	struct table *table; /* temporary; or NULL */
	struct progress_bar bar;
	uint64_t first_index; /* of the bar */
	bool has_waited; /* for a heartbeat */
};

/* A wrong URL or key ends the process. */
void reading_open(struct target_reading *r, const char *url);
void reading_close(struct target_reading *r);
/* Parses the revision or the time that an option has. A wrong one ends the process. */
struct backup_goal reading_goal(const struct target_reading *r, const char *option, const char *text);
/* Replaces r->table by an empty one, which has a file without a name in TMPDIR. The bar is to go from one index to the other. */
void reading_begin_state(struct target_reading *r, uint64_t first_index, uint64_t last_index);
/* Returns its revision and its time. The caller owns the result. */
json_t *reading_json_of_point(struct backup_point p);
/* Explains the last error; borrowed. */
const char *reading_why(const struct target_reading *r);
/* An error ends the process. */
void reading_require(const struct target_reading *r, enum err e);

#endif
