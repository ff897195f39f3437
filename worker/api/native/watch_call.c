#include "worker/api/call.h"
#include "worker/api/native/native.h"

/* The call of GET /v1/watch. The head of the response waits for the first text, so a long poll can still fail with a status. */

static void begin_native_watch(struct call *c, const struct request *q)
{
	(void)q;
	/* Only a linearizable watch waits until the node has applied all that its cluster had. Then no event of this cluster can be later. */
	if (c->env->operation->level != LEVEL_LINEARIZABLE)
		c->note.watcher.had_event = false;
	c->env->ask(c, NULL);
}

static void dismiss_watcher(struct call *c)
{
	watcher_end(&c->note.watcher, &c->out);
	c->state = CALL_FINISHED;
}

static void fail_watcher(struct call *c, struct ipc_answer a)
{
	struct watcher *w = &c->note.watcher;

	if (c->endless)
		a.revision = c->env->node.revision;
	if (c->endless && w->form != WATCHER_POLL) {
		watcher_fail(w, (enum err)a.error, a.text, a.floor, &c->out);
		c->state = CALL_FINISHED;
	} else if (c->begun) {
		c->state = CALL_BROKEN; /* a part of a revision must not look complete */
	} else {
		call_render(c, &(struct call_answer){ .kind = REQUEST_WATCH, .from = &a });
	}
}

static void receive_watch_piece(struct call *c, const struct ipc_answer *a)
{
	struct watcher *w = &c->note.watcher;

	if (!c->endless)
		w->poll_until = instant_add(c->env->now(c), span_ms(w->wait_ms));
	c->endless = true;
	if (a->shared != 0
		? !watcher_take_shared(w, shared_pieces_take(&c->env->shared_pieces, a), a->revision, &c->out)
		: !watcher_take(w, a->result, a->revision, &c->out))
		fail_watcher(c, (struct ipc_answer){ .error = ERR_INTERNAL });
	else if (c->env->node.stopping && w->poll_revision == 0)
		dismiss_watcher(c);
	else if (w->complete)
		c->state = CALL_FINISHED;
}

static void answer_native_watch(struct call *c, const struct call_answer *a)
{
	static const char foreign[] =
	    "the Last-Event-ID is above the revision of this cluster, so it is from "
	    "another one; read the keys again";
	const struct watcher *w = &c->note.watcher;

	if (a->from->error != ERR_OK)
		fail_watcher(c, *a->from);
	else if (!w->started && w->had_event && w->revision + (w->part != 0) > a->from->revision)
		fail_watcher(c, (struct ipc_answer){ .error = ERR_OTHER_CLUSTER,
				    .revision = c->env->node.revision,
				    .text = bytes_text(foreign) });
	else if (c->head_only)
		call_render(c, a);
	else
		receive_watch_piece(c, a->from);
}

/* A poll whose body has begun ends by itself. */
static void stop_native_watch(struct call *c)
{
	if (c->note.watcher.started && c->note.watcher.poll_revision == 0)
		dismiss_watcher(c);
}

static void tick_native_watch(struct call *c)
{
	const struct watcher *w = &c->note.watcher;

	if (w->form == WATCHER_POLL && instant_passed(w->poll_until, c->env->now(c)))
		stop_native_watch(c);
}

static void render_watch_head(struct call *c, struct response *out)
{
	dialect_render_local(&c->match, &c->note, c->env->node.revision, NULL, out);
}

const struct call_ops native_watch_call = {
	.begin = begin_native_watch,
	.answer = answer_native_watch,
	.tick = tick_native_watch,
	.stop = stop_native_watch,
	.head = render_watch_head,
};
