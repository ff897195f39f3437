#ifndef COMMON_FORMAT_DATA_DIR_H
#define COMMON_FORMAT_DATA_DIR_H

#include "common/os/disk.h"

/* What is in a data directory (docs/decisions/0108)? All programs ask the table in data_file.def. */

enum data_proof {
	PROVES_NOTHING = 0,
	PROVES_LOCK = 1 << 0,
	PROVES_IDENTITY = 1 << 1,
	PROVES_LOG = 1 << 2,
	PROVES_STATE = 1 << 3,
	PROVES_PLAN = 1 << 4,
	PROVES_REPAIR = 1 << 5,
	PROVES_MOVE = 1 << 6,
	PROVES_ALL = (1 << 7) - 1,
};

enum data_fate {
	FATE_IGNORED,
	FATE_REPLACED,
	FATE_BLOCKS,
	FATE_KEPT,
	FATE_RENAMED,
	FATE_RENAMED_WITH_STATE,
	FATE_MOVED
};

enum data_row {
#define DATA_FILE(NAME, ...) DATA_##NAME,
#include "common/format/data_file.def"
#undef DATA_FILE
	DATA_ROWS
};

struct data_file {
	const char *name; /* a pattern of the shell */
	enum data_proof proof;
	enum data_fate at_restore, repair, aside;
};
extern const struct data_file data_files[DATA_ROWS];

/* Of a row without wildcards. */
const char *data_name(enum data_row row);
enum data_row data_row_of(const char *name);
/* Is it a name of the table, or one that goes on with a dot or a dash? Later versions choose new names of that kind. */
bool data_name_is_own(const char *name);

struct data_survey {
	unsigned proofs; /* enum data_proof */
	bool blocks_restore; /* even if the node is unused */
	struct buf names; /* that a restore does not ignore, with commas; the caller frees it */
};
enum err data_dir_survey(struct disk *d, const char *path, struct data_survey *out);

enum data_kind {
	DATA_DIR_EMPTY,
	DATA_DIR_UNUSED, /* its node has never had a cluster */
	/* All others hold data. */
	DATA_DIR_PARTIAL, /* but no identity that accounts for it */
	DATA_DIR_MEMBER,
	DATA_DIR_REPAIRING,
	DATA_DIR_UNFINISHED, /* a restore, a recovery or a standby; its plan says which */
};
/* `is_unformed`: the identity is readable, and names no cluster. Pure. */
enum data_kind data_kind_of(unsigned proofs, bool is_unformed);

#endif
