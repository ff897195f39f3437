/*
 * Fills a directory with a continuous backup: one base, and then a delta for each second, with a write each. The last is of the present.
 *
 *	build/tests/bench/deltas DIRECTORY DELTAS [RECIPIENT]
 */
#include <stdio.h>
#include <stdlib.h>

#include "common/clock.h"
#include "tests/common/chain_log.h"
#include "worker/backup/target/directory.h"

int main(int argc, char **argv)
{
	const uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : 0;
	struct buf why = { 0 };
	struct chain_log log;

	if (count == 0) {
		fputs("usage: deltas DIRECTORY DELTAS [RECIPIENT]\n", stderr);
		return 2;
	}
	chain_log_init(&log, directory_target_new(argv[1], 0), clock_wall_ms() - 1000 * count);
	if (argc > 3 && !age_parse_recipients(argv[3], &log.recipients, &why)) {
		fprintf(stderr, "%s\n", buf_text(&why));
		return 2;
	}
	chain_log_ship_base(&log);
	for (uint64_t i = 0; i < count; i++) {
		chain_log_write(&log, 1000);
		chain_log_ship_delta(&log);
	}
	target_close(log.inventory.target);
	chain_log_fini(&log);
	return 0;
}
