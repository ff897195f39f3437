#include "common/report/journal.h"
#include "worker/offline/offline.h"
#include "worker/worker.h"

int main(int argc, char **argv)
{
	static const struct worker_role *const roles[] = { &consensus_role, &http_role, &backup_role,
		&standby_role, NULL };

	(void)argc;
	if (offline_is_wanted())
		offline_run(argv);
	journal_use(JOURNAL_SOCKET);
	worker_run(roles);
}
