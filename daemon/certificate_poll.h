#ifndef DAEMON_CERTIFICATE_POLL_H
#define DAEMON_CERTIFICATE_POLL_H

#include "common/conf/conf.h"
#include "daemon/reload.h"

/*
 * Notices new certificates, private keys and authorities without a reload. It compares the content of their files, so it does
 * not matter how they are replaced. Begin with a zeroed struct.
 */
struct certificate_poll {
	/* The running configuration with the files of the last poll, if those were others. */
	struct conf *seen;
	struct buf refusal; /* the last one that was logged */
};

/*
 * Reads the files. If they have changed, are as at the last poll, and pass the checks of a reload, it puts their content into
 * `running`, fills in *plan and returns true. The caller then tells the workers. It logs what it takes, and each reason for
 * a refusal once.
 */
bool certificate_poll_run(struct certificate_poll *p, struct conf *running, struct reload *plan);
void certificate_poll_fini(struct certificate_poll *p);

#endif
