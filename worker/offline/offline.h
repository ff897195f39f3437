#ifndef WORKER_OFFLINE_OFFLINE_H
#define WORKER_OFFLINE_OFFLINE_H

#include "common/conf/conf.h"
#include "common/os/disk.h"
#include "worker/kv/table/tables.h"

/*
 * Work on the data directory of a stopped node: --restore, --recover-alone and --reset-access. The supervisor
 * replaces itself with holdfast-worker, which inherits the lock, the standard streams, and the configuration in the
 * descriptor that HOLDFAST_CONF names. Log lines go to stderr; messages and questions to the operator go to
 * stdout.
 */
struct offline {
	const struct conf *conf;
	char *http; /* advertised, with scheme */
	struct disk *disk; /* the data directory */
	struct tables *tables; /* none of them open */
	uint64_t revision_floor; /* --revision-floor; 0: none */
	uint64_t revision_base; /* --revision-base; 0: none */
};

/* Borrows the configuration. A failure ends the process. */
struct offline offline_open(const struct conf *c);
/* empty_directory.c: the directory must be empty, or have only an unused node, or the remains of an interrupted restore, which starts
 * over. Returns the status to end with (sysexits.h), and has logged any error. */
int offline_check_empty(const struct offline *o, bool *has_node);

/* Was this process started for such work? */
bool offline_is_wanted(void);
/* Reads the configuration that it has inherited, once. The caller frees it. */
struct conf *offline_take_conf(void);
/* Does it; argv[1] says what, argv[2] is the revision floor, argv[3] the revision base, and argv[4] the backup's name or
 * "yes". For a target, argv[5] may be the point. */
void offline_run(char **argv) __attribute__((noreturn));

/* restore.c: makes the first node of a new cluster from the backup on standard input, or from a target if that is not
 * NULL. `name` is for messages. Returns as above. */
struct target_input;
int restore(struct offline *o, const char *name, struct target_input *target);
/* recover.c: makes this node a cluster of its own, after all other members of the old one were lost. `yes`:
 * does not ask. Returns as above. */
int recover_alone(struct offline *o, bool yes);
/* reset_access.c: leaves a note with a new admin token (admin_note.h). Prints only the token to stdout. Returns as above. */
int reset_access(struct offline *o);

/* first_admins.c: gives the moved state of a new cluster the admins of [access] first_admin, and commits. It logs which it has made and which
 * it has left out, and appends the same sentences to `news`, each as wire bytes, unless that is NULL. Errors are the table's. */
struct kv;
enum err offline_protect_state(const struct offline *o, struct kv *kv, struct buf *news);

/* What the data knows of the cluster that it comes from. */
struct old_cluster {
	uint64_t last; /* index */
	unsigned level; /* feature level */
};

/* base_choice.c: reads the clock and chooses the base of a new cluster (revision_base.h). Returns as above. */
int base_choose(const struct offline *o, struct old_cluster old, uint64_t *base);
/* Reads the clock, and returns revision_base_term(). */
uint64_t base_choose_term(uint64_t last_term, uint64_t base);
/* Logs what this base means for clients and for later restores. */
void base_report(const struct offline *o, struct old_cluster old, uint64_t base);
/* Returns the time of day that the base gets as a revision, in Unix time. */
uint64_t base_time_ms(void);

#endif
