#include "worker/store/page_file.h"

#include <db.h>
#include <pthread.h>
#include <stdint.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/report/log.h"
#include "worker/store/doublewrite.h"
#include "worker/store/page_format.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, page_file) page_files;

void page_file_add(struct page_file *f, const struct stat *st)
{
	if (f->inode != 0)
		return;
	f->device = st->st_dev;
	f->inode = st->st_ino;
	pthread_mutex_lock(&lock);
	LIST_INSERT_HEAD(&page_files, f, link);
	pthread_mutex_unlock(&lock);
}

void page_file_remove(struct page_file *f)
{
	if (f->inode == 0)
		return;
	pthread_mutex_lock(&lock);
	LIST_REMOVE(f, link);
	pthread_mutex_unlock(&lock);
	f->inode = 0;
}

struct page_file *page_file_find(int fd)
{
	struct page_file *f;
	struct stat st;

	/* Taken for another file, it would bypass the pages that wait for their copies. */
	if (fstat(fd, &st) == -1)
		fatal(EX_OSERR, "cannot examine a state file");
	pthread_mutex_lock(&lock);
	LIST_FOREACH (f, &page_files, link)
		if (f->device == st.st_dev && f->inode == st.st_ino)
			break;
	pthread_mutex_unlock(&lock);
	return f;
}

/* Fills a lost page with 0xff, for which Berkeley DB reports a wrong checksum, as it does for other damage. */
static ssize_t read_page(int fd, void *to, size_t size, off_t offset)
{
	const struct page_file *f = size == PAGE_BYTES ? page_file_find(fd) : NULL;
	const uint8_t *page = to;
	ssize_t n;

	if (f != NULL && f->doublewrite != NULL &&
	    doublewrite_get(f->doublewrite, (uint32_t)(offset / PAGE_BYTES), to))
		return PAGE_BYTES;
	n = pread(fd, to, size, offset);
	if (n == PAGE_BYTES && f != NULL && f->is_recovered && page[0] == 0 &&
	    memcmp(page, page + 1, PAGE_BYTES - 1) == 0)
		memset(to, 0xff, PAGE_BYTES);
	return n;
}

void page_file_take_over(void)
{
	db_env_set_func_pread(read_page);
}
