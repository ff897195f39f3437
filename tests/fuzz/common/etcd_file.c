#define _GNU_SOURCE /* memfd_create */
#include "tests/fuzz/common/etcd_file.h"

#include <sys/mman.h>
#include <unistd.h>

#include "tests/common/mem_table.h"
#include "worker/kv/image/image.h"

int fuzz_file(struct bytes content)
{
	const int fd = memfd_create("fuzz", 0);
	const bool written = work_write(&(struct file_work){ 0 }, fd, content);

	assert(written);
	return fd;
}

static void check_rising(void *last, const struct window_revision *revision)
{
	assert(revision->number > *(uint64_t *)last && revision->changes.size > 0);
	*(uint64_t *)last = revision->number;
}

static void check_imported_state(struct table *t)
{
	struct table *aside = mem_table_new();
	struct image_scan *scan = NULL;
	struct buf frames = { 0 };
	struct kv *kv = NULL;
	enum err e = kv_open(&kv, t);

	if (e == ERR_OK)
		e = image_scan_begin(&scan, kv, aside, 1);
	for (bool more = true; e == ERR_OK && more;)
		e = image_scan_read(scan, IMAGE_FRAME_BYTES, &frames, &more);
	assert(e == ERR_OK && !image_scan_differs(scan));
	image_scan_end(scan);
	kv_close(kv);
	mem_table_free(aside);
	buf_free(&frames);
}

void fuzz_import(int fd, void (*read)(struct importer *im, int fd))
{
	struct table *t = mem_table_new();
	struct file_work w = { 0 };
	uint64_t last = 0;
	struct importer im = {
		.work = &w, .builder = builder_new(t), .on_revision = check_rising, .arg = &last
	};

	read(&im, fd);
	if (w.error == ERR_OK && import_finish(&im))
		check_imported_state(t);
	assert((w.error == ERR_OK) == (w.why.size == 0));
	builder_free(im.builder);
	import_fini(&im);
	mem_table_free(t);
	buf_free(&w.why);
	close(fd);
}
