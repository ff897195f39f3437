#ifndef WORKER_API_CONSUL_SHARED_PAGE_H
#define WORKER_API_CONSUL_SHARED_PAGE_H

#include <sys/queue.h>
#include <uthash.h>

#include "worker/api/call.h"

/*
 * A page of a response that the calls of an HTTP worker send together (docs/decisions/0072). One of its *readers* reads it from the
 * state and encodes it. The others wait, and get a tick when it is ready. The page ends with its last reader, so nothing is cached.
 *
 * The name of a page decides who shares it. It must have all on which the text depends, including the right to see it.
 */

/* Set `call`; the other fields begin as zeros. */
struct page_reader {
	struct call *call;
	struct shared_page *page; /* NULL: none */
	TAILQ_ENTRY(page_reader) link;
};

struct shared_page {
	/* The filler sets these, and calls shared_page_publish(). */
	struct buf text;
	const char *content_type; /* static memory, or NULL */
	bool found; /* it shows a key */
	struct buf after; /* the next page begins behind this key; empty: this is the last page */

	bool ready;
	struct buf name; /* empty: it is not in the table, and has one reader */
	TAILQ_HEAD(, page_reader) readers;
	const struct page_reader *filler; /* NULL: nobody is reading it */
	struct instant filling_since;
	UT_hash_handle hh;
};

/* Makes `r` a reader of the page with this name, which it creates if necessary. An empty name gives a page of its own. */
void shared_page_join(struct page_reader *r, struct bytes name);
/* Accepts a reader without a page. */
void shared_page_leave(struct page_reader *r);
/* For a page that is not ready. Returns true if this reader is to read it: nobody else does, or the other one takes too long. */
bool shared_page_begin_filling(struct page_reader *r);
void shared_page_publish(struct page_reader *r);
/* Returns the memory that counts for this reader. The first reader is charged for all, and gets a tick when it becomes the first. */
size_t shared_page_held(const struct page_reader *r);

#endif
