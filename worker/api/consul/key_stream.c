#include "worker/api/consul/key_stream.h"

#include <sys/param.h>

#include "worker/api/consul/json.h"
#include "worker/api/consul/key_list.h"
#include "worker/api/consul/read.h"
#include "worker/api/consul/reply.h"

static bool streams_list(const struct key_stream *s)
{
	return s->pager.step.kind != STEP_GET;
}

void key_stream_init(
    struct call *c, struct key_stream *s, const struct kv_step *step, const struct key_view *view)
{
	const struct kv_step get = {
		.kind = STEP_GET, .flags = KV_REVISION, .key = step->key, .revision = view->revision
	};

	*s = (struct key_stream){ .view = *view, .reader.call = c };
	pager_init(&s->pager, step->kind == STEP_LOOKUP ? &get : step, LEVEL_STALE);
	s->pager.revision = view->revision;
}

void key_stream_fini(struct key_stream *s)
{
	shared_page_leave(&s->reader);
	pager_fini(&s->pager);
	*s = (struct key_stream){ 0 };
}

/* --- sending --- */

/* c->out has got records of a list, and was empty before. */
static void open_json_list(struct call *c, struct key_stream *s)
{
	if (!s->found && c->out.size > 0)
		c->out.data[0] = '[';
	s->found |= c->out.size > 0;
	s->content_type = "application/json";
}

static void finish_key_stream(struct call *c, struct key_stream *s)
{
	if (streams_list(s) && s->found) {
		buf_append_text(&c->out, c->note.pretty ? "\n]\n" : "]");
	} else if (c->note.variant == FORM_KEYS && s->pager.step.key.size == 0) {
		/* An empty list is 404, except for the keys of the whole store. */
		buf_append_text(&c->out, c->note.pretty ? "[]\n" : "[]");
		s->found = true;
	}
	c->state = CALL_FINISHED;
}

void key_stream_prepend(struct call *c, struct key_stream *s, struct buf *json, const struct buf *after)
{
	buf_free(&c->out);
	c->out = *json;
	*json = (struct buf){ 0 };
	open_json_list(c, s);
	if (after == NULL) {
		finish_key_stream(c, s);
		return;
	}
	buf_append(&s->pager.after, buf_bytes(after));
	c->has_more = c->out.size > 0;
}

static void send_page_piece(struct call *c, struct key_stream *s)
{
	const struct shared_page *page = s->reader.page;
	size_t size = MIN(page->text.size - s->sent, CONSUL_PIECE_BYTES);

	if (size > 0)
		buf_append(&c->out, bytes_of(page->text.data + s->sent, size));
	s->sent += size;
	if (streams_list(s)) {
		open_json_list(c, s);
	} else {
		s->found = page->found;
		s->content_type = page->content_type;
	}
	if (s->sent == page->text.size && page->after.size == 0)
		finish_key_stream(c, s);
	else
		c->has_more = size > 0;
	if (s->sent < page->text.size)
		return;
	buf_clear(&s->pager.after);
	buf_append(&s->pager.after, buf_bytes(&page->after));
	shared_page_leave(&s->reader);
}

/* --- pages --- */

/* A filtered page depends on the grants, which may change. It is named by the credential only if they were judged at the index. */
static void join_next_page(struct call *c, struct key_stream *s)
{
	struct buf name = { 0 };

	if (!s->view.filtered || s->view.credential != NULL) {
		wire_put_u64(&name, s->view.index);
		wire_put_u8(&name, (uint8_t)c->note.variant);
		wire_put_u8(&name, c->note.pretty);
		wire_put_u8(&name, s->view.filtered);
		wire_put_bytes(&name, blob_bytes(s->view.filtered ? s->view.credential : NULL));
		wire_put_bytes(&name, buf_bytes(&s->pager.names));
		wire_put_bytes(&name, buf_bytes(&s->pager.after));
	}
	shared_page_join(&s->reader, buf_bytes(&name));
	s->sent = 0;
	buf_free(&name);
}

static void ask_for_page(struct call *c, struct key_stream *s)
{
	const struct kv_step last_change = key_list_last_change(&s->pager);

	operation_clear(c->env->operation);
	pager_ask(&s->pager, s->pager.revision == 0 ? &last_change : NULL, c->env->operation);
	c->env->operation->patient = true;
	s->asked = true;
	c->env->ask(c, NULL);
}

/* The stream joins a page only when its client has taken the last one. So a slow client never fills a page that others wait for. */
void key_stream_continue(struct call *c, struct key_stream *s)
{
	while (c->state == CALL_OPEN && !c->has_more && !s->asked) {
		if (s->reader.page == NULL)
			join_next_page(c, s);
		if (s->reader.page->ready)
			send_page_piece(c, s);
		else if (shared_page_begin_filling(&s->reader))
			ask_for_page(c, s);
		else
			break;
	}
	c->held = shared_page_held(&s->reader);
}

static void fill_page_of_key(const struct call *c, struct pager *p, struct shared_page *page)
{
	struct buf compact = { 0 };
	struct kv_record record;
	unsigned depth = 0;

	page->found = pager_next_key(p, &record);
	if (page->found && c->note.variant == FORM_RAW) {
		buf_append(&page->text, record.value);
		page->content_type = record.value.size > 0 ? consul_type_of_raw(record.value) : NULL;
	} else if (page->found) {
		buf_append_text(&compact, "[");
		consul_put_entry(&compact, &record);
		buf_append_text(&compact, c->note.pretty ? "]\n" : "]");
		consul_put_json(&page->text, buf_bytes(&compact), c->note.pretty, &depth);
		page->content_type = "application/json";
	}
	buf_free(&compact);
}

/* Returns false if the page has a key that is newer than the view. */
static bool fill_shared_page(const struct call *c, struct key_stream *s, struct shared_page *page)
{
	struct pager *p = &s->pager;

	if (!streams_list(s)) {
		fill_page_of_key(c, p, page);
		return true;
	}
	if (key_list_put_page(&page->text, p, c->note.pretty) > s->view.revision) {
		buf_free(&page->text);
		return false;
	}
	if (p->page.more)
		buf_append(&page->after, buf_bytes(&p->after));
	return true;
}

/* Returns false if the page does not show the view. */
static bool publish_read_page(const struct call *c, struct key_stream *s, const struct kv_result *result)
{
	uint64_t last_change = pager_receive(&s->pager, result).last_change;

	if (s->pager.revision < s->view.revision || last_change > s->view.revision ||
	    s->pager.page.partial != s->view.filtered || !fill_shared_page(c, s, s->reader.page))
		return false;
	shared_page_publish(&s->reader);
	return true;
}

bool key_stream_receive(struct call *c, struct key_stream *s, const struct answer *a)
{
	/* Another reader has taken the filling over, and was faster. */
	bool is_late = s->reader.page->ready;

	s->asked = false;
	if (!is_late && a->error == ERR_COMPACTED && c->begun && s->pager.revision != 0) {
		/* A slow client has outlasted its revision. The present shows the same rest, if no key was deleted and none of the rest
		 * was written. */
		s->pager.revision = 0;
		ask_for_page(c, s);
	} else if (!is_late && (a->error != ERR_OK || !publish_read_page(c, s, &a->result))) {
		return false;
	}
	key_stream_continue(c, s);
	return true;
}
