#include <inttypes.h>
#include <stdio.h>

#include "common/report/log.h"
#include "worker/log/wal_files.h"

struct wal_path wal_path_of(uint64_t number)
{
	struct wal_path p;

	snprintf(p.text, sizeof(p.text), WAL_DIR "/%016" PRIx64 ".log", number);
	return p;
}

enum err wal_damaged(uint64_t number, uint64_t offset, const char *reason)
{
	return wal_file_damaged(wal_path_of(number).text, offset, reason);
}

enum err wal_file_damaged(const char *path, uint64_t offset, const char *reason)
{
	log_errorx("the raft log is damaged file=%s offset=%" PRIu64 " reason=\"%s\"", path, offset, reason);
	return ERR_DAMAGED;
}
