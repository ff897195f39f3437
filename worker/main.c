#include <stdlib.h>
#include <string.h>

#include "common/report/journal.h"
#include "common/report/log.h"
#include "common/soft_assert.h"
#include "worker/check/check.h"
#include "worker/offline/offline.h"
#include "worker/worker.h"

static int run_etcd_check(void)
{
	struct conf *c = offline_take_conf();
	const bool is_complete = check_etcd_member(c);

	conf_free(c);
	return is_complete ? EXIT_SUCCESS : EXIT_FAILURE;
}

int main(int argc, char **argv)
{
	static const struct worker_role *const roles[] = { &consensus_role, &http_role, &backup_role,
		&standby_role, NULL };

	soft_assert_log_to(log_errorx);
	if (offline_is_wanted() && argc == 2 && strcmp(argv[1], "check-etcd") == 0)
		return run_etcd_check();
	if (offline_is_wanted())
		offline_run(argv);
	journal_use(JOURNAL_SOCKET);
	worker_run(roles);
}
