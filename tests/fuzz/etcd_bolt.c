#include <string.h>
#include <sys/param.h>

#include "tests/fuzz/common/etcd_file.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/etcdfile/bolt_format.h"

#define PAGE_BYTES ((size_t)4096)
#define PAGES_MAX 64

static void read_database(struct importer *im, int fd)
{
	struct bolt db;

	if (bolt_open(&db, im->work, fd))
		import_database(im, &db, true);
}

/*
 * etcd's database, as a list of pages without their last zeros. The first meta page gets its checksum.
 *
 * It is refused with a cause, or gives a state that has its hash.
 */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes input = bytes_of(data, size);
	struct buf file = { 0 };
	struct bolt_meta *meta;

	do {
		const struct bytes page = fuzz_next(&input);

		buf_append(&file, page);
		buf_extend(&file, PAGE_BYTES - MIN(page.size, PAGE_BYTES));
	} while (input.size > 0 && file.size < PAGES_MAX * PAGE_BYTES);
	meta = (struct bolt_meta *)file.data;
	meta->checksum = bolt_checksum(meta);
	fuzz_import(fuzz_file(buf_bytes(&file)), read_database);
	buf_free(&file);
	return 0;
}
