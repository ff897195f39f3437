#include "worker/api/consul/shared_page.h"

#include <stdlib.h>

/* A read waits in the turn of its own client. So a reader that floods the node must not stay the filler for long. */
#define FILLING_MS 500

/* The pages of an HTTP worker that have a name. It exists only while there are any. */
struct shared_reads {
	struct shared_page *pages;
};

void shared_page_join(struct page_reader *r, struct bytes name)
{
	struct call_env *env = r->call->env;
	struct shared_page *page = NULL;

	if (name.size > 0 && env->shared_reads == NULL)
		env->shared_reads = xcalloc(1, sizeof(*env->shared_reads));
	if (name.size > 0)
		HASH_FIND(hh, env->shared_reads->pages, name.data, name.size, page);
	if (page == NULL) {
		page = xcalloc(1, sizeof(*page));
		TAILQ_INIT(&page->readers);
		buf_append(&page->name, name);
		if (name.size > 0)
			HASH_ADD_KEYPTR(hh, env->shared_reads->pages, page->name.data, name.size, page);
	}
	r->page = page;
	TAILQ_INSERT_TAIL(&page->readers, r, link);
}

static void free_shared_page(struct call_env *env, struct shared_page *page)
{
	if (page->name.size > 0)
		HASH_DELETE(hh, env->shared_reads->pages, page);
	if (page->name.size > 0 && env->shared_reads->pages == NULL) {
		free(env->shared_reads);
		env->shared_reads = NULL;
	}
	buf_free(&page->name);
	buf_free(&page->text);
	buf_free(&page->after);
	free(page);
}

void shared_page_leave(struct page_reader *r)
{
	struct shared_page *page = r->page;
	bool has_duty;

	if (page == NULL)
		return;
	has_duty = page->ready ? r == TAILQ_FIRST(&page->readers) : r == page->filler || page->filler == NULL;
	if (r == page->filler)
		page->filler = NULL;
	TAILQ_REMOVE(&page->readers, r, link);
	r->page = NULL;
	if (TAILQ_EMPTY(&page->readers))
		free_shared_page(r->call->env, page);
	else if (has_duty)
		r->call->env->wake(TAILQ_FIRST(&page->readers)->call);
}

bool shared_page_begin_filling(struct page_reader *r)
{
	struct shared_page *page = r->page;
	struct instant now = r->call->env->now(r->call);

	if (page->filler != NULL &&
	    !instant_passed(instant_add(page->filling_since, span_ms(FILLING_MS)), now))
		return false;
	page->filler = r;
	page->filling_since = now;
	return true;
}

void shared_page_publish(struct page_reader *r)
{
	struct page_reader *other;

	r->page->ready = true;
	TAILQ_FOREACH (other, &r->page->readers, link)
		if (other != r)
			r->call->env->wake(other->call);
}

size_t shared_page_held(const struct page_reader *r)
{
	return r->page != NULL && r == TAILQ_FIRST(&r->page->readers) ? r->page->text.size : 0;
}
