#ifndef WORKER_STORE_VALUE_FILE_H
#define WORKER_STORE_VALUE_FILE_H

#include "common/os/disk.h"
#include "worker/kv/values/value_files.h"

/* One value file: its name, which is "values." and its number as 16 hexadecimal digits, and how any thread reads it. */

struct open_value_file {
	uint64_t number;
	struct disk_file *file; /* NULL: the slot is free */
};

/* The caller frees the result. */
char *value_file_path(const char *directory, uint64_t number);
bool value_file_is_name(const char *name);
/* The name must be that of a value file. */
uint64_t value_file_number(const char *name);

/* Reads once, and waits for the device. `got` is less than the place if the file ends before. */
enum err value_file_read(
    struct disk_file *f, struct value_place p, enum value_access access, uint8_t *to, size_t *got);

/* Each of these loans is a shared disk_file. */
extern const struct value_loan_ops value_file_loans;

/* As `plan_fetch` of struct value_files_ops. It copies the directory's name and the places. */
struct value_fetch *value_file_plan_fetch(struct disk *disk, const char *directory,
    const struct value_place *places, size_t count, struct value_load *load);

#endif
