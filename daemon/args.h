#ifndef DAEMON_ARGS_H
#define DAEMON_ARGS_H

#include "common/conf/conf.h"

/*
 * The command line. Every option of the table is a flag, section-name, with one dash or two, and its value is the
 * next argument or follows '='. flag.def has shorter names. The only argument without a dash is the data directory.
 * Flags win over environment variables (flag.def), and these over the file.
 */
enum args_what {
	ARGS_RUN,
	ARGS_TEST,
	ARGS_PRINT,
	ARGS_CHECK_ETCD,
	ARGS_RESTORE,
	ARGS_RECOVER,
	ARGS_YES, /* used together with ARGS_RECOVER */
	ARGS_REVISION_FLOOR, /* used together with ARGS_RESTORE or ARGS_RECOVER */
	ARGS_REVISION_BASE, /* likewise */
	ARGS_UNTIL, /* used together with ARGS_RESTORE */
	ARGS_FOLLOW, /* likewise; both together are ARGS_RUN */
	ARGS_PROMOTE,
	ARGS_FORCE, /* used together with that */
	ARGS_RESET_ACCESS,
	ARGS_RELOAD,
	ARGS_MAKE_SECRET,
	ARGS_HELP,
	ARGS_VERSION,
	ARGS_BUILD
};

/* Flags of the commands that run no node. Borrows from argv. */
struct args_offline {
	const char *file; /* the backup to restore; "-": standard input */
	const char *until; /* NULL: the newest point */
	bool follows, promotes, forces;
	const char *secret; /* the file for --make-secret */
	bool yes; /* --yes: don't ask */
	uint64_t revision_floor, revision_base; /* 0: none */
	int pid; /* for --reload */
};

/* Reads the command line, the environment, and the file or directory that is named there or belongs to the
 * installation, and completes *conf, which the caller frees. A mistake ends the process with one line on stderr: 64
 * for an unknown flag or a wrong combination, 78 for a wrong value. *conf is NULL for ARGS_RELOAD, ARGS_MAKE_SECRET, ARGS_HELP,
 * ARGS_VERSION and ARGS_BUILD. Never returns one that is used together with another. */
enum args_what args_read(char **argv, struct conf **conf, struct args_offline *offline);
/* Reads everything again. On a mistake appends a sentence to *why, and *conf is NULL. The caller frees *conf. */
enum err args_reload(char **argv, struct conf **conf, struct buf *why);

void args_print_help(FILE *to);

#endif
