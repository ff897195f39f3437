#ifndef WORKER_STORE_PAGE_FILE_H
#define WORKER_STORE_PAGE_FILE_H

#include <sys/queue.h>
#include <sys/stat.h>

/* The file of the tables of an open state. Berkeley DB's replaced functions are given only a descriptor, and find it by that. */
struct page_file {
	LIST_ENTRY(page_file) link;
	dev_t device;
	ino_t inode; /* 0: it was not added */
	struct synced *synced; /* NULL: the state has no log yet */
	struct doublewrite *doublewrite; /* NULL: pages go straight to their places */
	/* Then a page of zeros was lost: the file was truncated and has grown again. Berkeley DB would take it for a new page, which
	 * has no checksum, and a search in it may never end. So it reads as a page with a wrong checksum. */
	bool is_recovered;
};

/* Replaces the function with which Berkeley DB reads pages, for the whole process. */
void page_file_take_over(void);
/* Lets `f` be found by any descriptor of this file. Only the first call counts. */
void page_file_add(struct page_file *f, const struct stat *st);
/* Accepts one that was not added. */
void page_file_remove(struct page_file *f);
/* NULL: it is another file. */
struct page_file *page_file_find(int fd);

#endif
