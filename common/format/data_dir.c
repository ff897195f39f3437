#include "common/format/data_dir.h"

#include <assert.h>
#include <fnmatch.h>
#include <string.h>

const struct data_file data_files[DATA_ROWS] = {
#define DATA_FILE(NAME, pattern, proof, at_restore, repair, aside, contents)                                 \
	{ pattern, PROVES_##proof, FATE_##at_restore, FATE_##repair, FATE_##aside },
#include "common/format/data_file.def"
#undef DATA_FILE
};

const char *data_name(enum data_row row)
{
	assert(row < DATA_ROWS && strchr(data_files[row].name, '*') == NULL);
	return data_files[row].name;
}

bool data_name_is_own(const char *name)
{
	for (const struct data_file *f = data_files; f < data_files + DATA_ROWS; f++) {
		const size_t stem = strcspn(f->name, ".*");

		if (stem > 0 && strncmp(name, f->name, stem) == 0 && strchr(".-", name[stem]) != NULL)
			return true;
	}
	return false;
}

enum data_row data_row_of(const char *name)
{
	enum data_row row = data_name_is_own(name) ? 0 : DATA_UNKNOWN;

	while (row < DATA_UNKNOWN && fnmatch(data_files[row].name, name, 0) != 0)
		row++;
	return row;
}

static void survey_data_file(void *arg, const char *name)
{
	const struct data_file *f = &data_files[data_row_of(name)];
	struct data_survey *s = arg;

	s->proofs |= f->proof;
	s->blocks_restore |= f->at_restore == FATE_BLOCKS;
	if (f->at_restore != FATE_IGNORED)
		buf_printf(&s->names, "%s%s", s->names.size > 0 ? ", " : "", name);
}

enum err data_dir_survey(struct disk *d, const char *path, struct data_survey *out)
{
	*out = (struct data_survey){ 0 };
	return disk_list(d, path, survey_data_file, out);
}

enum data_kind data_kind_of(unsigned proofs, bool is_unformed)
{
	if (proofs & PROVES_PLAN)
		return DATA_DIR_UNFINISHED;
	if (proofs & PROVES_REPAIR)
		return DATA_DIR_REPAIRING;
	if ((proofs & PROVES_IDENTITY) && !is_unformed)
		return DATA_DIR_MEMBER;
	if (proofs & (PROVES_LOG | PROVES_MOVE))
		return DATA_DIR_PARTIAL;
	/* A node has an empty state from its first start on. */
	if (proofs & PROVES_IDENTITY)
		return DATA_DIR_UNUSED;
	return proofs & PROVES_STATE ? DATA_DIR_PARTIAL : DATA_DIR_EMPTY;
}
