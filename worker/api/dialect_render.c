#include "common/text/escape.h"
#include "worker/api/denial.h"
#include "worker/api/dialect.h"

/* The client needs the name of the option or of the quota, even in dialects whose errors have no text. */
static void render_limit(const struct match *m, struct answer a, struct response *out)
{
	struct note note = *a.note;

	note.explain = true;
	a.note = &note;
	m->dialect->error(&a, out);
	if (a.error == ERR_LIMITED)
		response_header_number(out, "Retry-After", note.retry_s > 0 ? note.retry_s : 1);
}

static void render_safe_error(const struct match *m, const struct answer *a, struct response *out)
{
	if (a->error == ERR_LIMITED || a->error == ERR_UNAUDITED || a->error == ERR_QUOTA) {
		render_limit(m, *a, out);
		return;
	}
	/* The errors of some routes have a fixed status, which would hide a refusal. */
	if (m->route != NULL && m->route->error != NULL && !a->note->explain && err_http(a->error) != 401 &&
	    err_http(a->error) != 403)
		m->route->error(a, out);
	else
		m->dialect->error(a, out);
	if (a->error == ERR_UNAUTHENTICATED) {
		response_header(out, "WWW-Authenticate", "Bearer realm=\"holdfast\"");
		response_header(out, "WWW-Authenticate", "Basic realm=\"holdfast\"");
	}
	/* A header, because the errors of some dialects have no body. */
	if (a->error == ERR_FENCE)
		response_header_number(out, "Holdfast-Token", a->result.present);
}

/* The sentence may quote a client or another node, and is often shown on a terminal. */
static void render_error(const struct match *m, struct answer a, struct response *out)
{
	struct buf safe = { 0 };

	escape_text(&safe, a.text, "\\");
	a.text = buf_bytes(&safe);
	render_safe_error(m, &a, out);
	buf_free(&safe);
}

/* Redirects the client to the leader. Returns false if no leader is known, or if its address is not valid in a
 * header. */
static bool redirect(const struct answer *a, struct bytes leader, struct response *out)
{
	struct buf location = { 0 };
	bool good;

	if (a->error != ERR_NOT_LEADER || leader.size == 0 || a->note->target == NULL)
		return false;
	buf_append(&location, leader);
	buf_append(&location, blob_bytes(a->note->target));
	good = response_header_bytes(out, "Location", buf_bytes(&location));
	buf_free(&location);
	if (good && a->note->write)
		response_header(out, "Holdfast-Applied", "no");
	out->status = 307;
	return good;
}

void dialect_render(const struct match *m, enum request_kind kind, const struct note *note,
    const struct ipc_answer *from, const struct about *about, struct response *out)
{
	struct buf why = { 0 };
	struct answer a = dialect_decode(kind, from, &why);

	a.note = note;
	a.about = about;
	response_clear(out);
	out->stream = a.error == ERR_OK && from->more != 0;
	if (a.error == ERR_OK)
		m->route->render(&a, out);
	else if (!redirect(&a, from->result, out))
		render_error(m, a, out);
	buf_free(&why);
}

void dialect_refuse(const struct match *m, const struct note *note, enum err e, enum applied applied,
    struct bytes text, uint64_t revision, struct response *out)
{
	struct answer a = {
		.error = e,
		.applied = applied,
		.text = text,
		.revision = revision,
		.age_ms = UINT64_MAX,
		.note = note,
	};

	response_clear(out);
	render_error(m, a, out);
	if (e == ERR_METHOD)
		response_header(out, "Allow", route_allow(m->methods));
}

void dialect_render_local(const struct match *m, const struct note *note, uint64_t revision,
    const struct about *about, struct response *out)
{
	struct answer a = {
		.error = ERR_OK,
		.revision = revision,
		.age_ms = UINT64_MAX,
		.note = note,
		.about = about,
	};

	response_clear(out);
	m->route->render(&a, out);
}
