#include "worker/store/value_file.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define PREFIX "values."
#define NAME_DIGITS 16

char *value_file_path(const char *directory, uint64_t number)
{
	return xasprintf("%s/" PREFIX "%016" PRIx64, directory, number);
}

bool value_file_is_name(const char *name)
{
	return strncmp(name, PREFIX, strlen(PREFIX)) == 0 && strlen(name) == strlen(PREFIX) + NAME_DIGITS &&
	       strspn(name + strlen(PREFIX), "0123456789abcdef") == NAME_DIGITS;
}

uint64_t value_file_number(const char *name)
{
	return strtoull(name + strlen(PREFIX), NULL, 16);
}

enum err value_file_read(
    struct disk_file *f, struct value_place p, enum value_access access, uint8_t *to, size_t *got)
{
	return (access == VALUE_FROM_DEVICE ? disk_read_device : disk_read)(f, p.offset, to, p.size, got);
}

/* --- loans --- */

static bool read_lent_value(
    struct value_loan *loan, struct value_place p, enum value_access access, uint8_t *to)
{
	struct disk_file *f = (struct disk_file *)loan;
	size_t got = 0;

	if (access == VALUE_WAIT)
		return disk_read(f, p.offset, to, p.size, &got) == ERR_OK && got == p.size;
	if (disk_read_cached(f, p.offset, to, p.size))
		return true;
	disk_announce(f, p.offset, p.size);
	return false;
}

static void end_value_loan(struct value_loan *loan)
{
	struct disk_file *f = (struct disk_file *)loan;

	disk_close(&f);
}

const struct value_loan_ops value_file_loans = { read_lent_value, end_value_loan };

/* --- fetches --- */

struct dir_fetch {
	struct value_fetch fetch;
	struct disk *disk;
	const char *path; /* of the directory; it lies behind the places */
	struct value_load *load; /* NULL: nothing is kept */
	size_t count;
	struct value_place places[] __attribute__((counted_by(count)));
};

/* A fetch opens the files by itself, because their owner may close or remove them meanwhile. False: this one cannot be opened. */
static bool open_fetched_file(const struct dir_fetch *f, uint64_t number, struct open_value_file *opened)
{
	if (opened->number != number) {
		char *path = value_file_path(f->path, number);

		disk_close(&opened->file);
		opened->number = number;
		/* After an error the file is NULL. */
		(void)f->disk->ops->open(f->disk, path, DISK_READ, &opened->file);
		free(path);
	}
	return opened->file != NULL;
}

static void wait_for_value_bytes(struct value_fetch *fetch)
{
	const struct dir_fetch *f = (const struct dir_fetch *)fetch;
	const struct value_place *end = f->places + f->count;
	struct value_load scratch = { .access = VALUE_WAIT }, *load = f->load != NULL ? f->load : &scratch;
	struct open_value_file opened = { 0 };

	/* One at a time, each place would wait for the device. A client's read has announced its own, by missing them. */
	if (f->load != NULL && f->count > 1)
		for (const struct value_place *p = f->places;
		    p < end && open_fetched_file(f, p->file, &opened); p++)
			disk_announce(opened.file, p->offset, p->size);
	for (const struct value_place *p = f->places; p < end && open_fetched_file(f, p->file, &opened);
	    p++) {
		size_t got = 0;

		if (value_file_read(
			opened.file, *p, load->access, buf_reserve(&load->bytes, p->size), &got) != ERR_OK)
			break;
		if (f->load == NULL)
			continue;
		if (got < p->size)
			break;
		load->bytes.size += got;
	}
	disk_close(&opened.file);
	buf_free(&scratch.bytes);
}

struct value_fetch *value_file_plan_fetch(struct disk *disk, const char *directory,
    const struct value_place *places, size_t count, struct value_load *load)
{
	size_t path_at = sizeof(struct dir_fetch) + count * sizeof(*places),
	       path_bytes = strlen(directory) + 1;
	struct dir_fetch *f = xmalloc(path_at + path_bytes);

	*f = (struct dir_fetch){
		.fetch.wait = wait_for_value_bytes, .disk = disk, .load = load, .count = count
	};
	memcpy(f->places, places, count * sizeof(*places));
	f->path = memcpy((char *)f + path_at, directory, path_bytes);
	return &f->fetch;
}
