#ifndef WORKER_STANDBY_CATCH_UP_H
#define WORKER_STANDBY_CATCH_UP_H

#include "worker/standby/standby_state.h"

/* Brings a standby's state up to its target. It must not be moved. */
struct catch_up {
	const struct standby_env *env;
	struct playback playback;
	struct chain_files bases;
	struct chain chain;
	struct standby_state state;
	bool has_named_history; /* the URL has chosen one */
	struct backup_point suspect; /* the end of the last delta after which the state hash was wrong */
	bool shuns_suspect; /* that happened to a new state too, so the fault is the file's */
	uint64_t tidied_bytes;
	struct instant told; /* when progress was last logged */
	struct instant bases_at; /* when to list the bases again, if no deltas come */
};

/* Borrows `env`. */
void catch_up_open(struct catch_up *c, const struct standby_env *env, const struct standby_options *o);
void catch_up_close(struct catch_up *c);
/* Applies what the target has now. Across a gap or a bad file it loads a newer base. `is_thorough`: it looks for one in any case.
 * Blocks; the target explains an error. */
enum err catch_up_run(struct catch_up *c, bool is_thorough);

#endif
