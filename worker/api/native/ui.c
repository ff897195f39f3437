#include <string.h>

#include "common/text/url.h"
#include "worker/api/native/native.h"
#include "worker/api/native/answer.h"
#include "worker/signon/issuer_url.h"
#include "worker/signon/jwt.h"

/* The page under /ui/. Its files tell nothing about the cluster, so anybody may have them. */

/* 'self' includes stored values. Trusted Types without a policy keep any text from becoming markup or a script's URL. */
#define PAGE_POLICY                                                                                          \
	"default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'%s; "    \
	"worker-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "                   \
	"require-trusted-types-for 'script'; trusted-types 'none'"

#define TYPE_html "text/html; charset=utf-8"
#define TYPE_css "text/css; charset=utf-8"
#define TYPE_js "text/javascript; charset=utf-8"
#define TYPE_svg "image/svg+xml"

/* The Makefile writes a row for each file in worker/api/ui/, and for the libraries under lib/. */
static const struct ui_file {
	const char *name, *type, *text;
} ui_files[] = {
#include "build/ui_files.def"
};

static const struct ui_file *find_ui_file(struct bytes name)
{
	if (name.size == 0)
		name = bytes_text("index.html");
	for (size_t i = 0; i < countof(ui_files); i++)
		if (bytes_equal(name, bytes_text(ui_files[i].name)))
			return &ui_files[i];
	return NULL;
}

enum err native_parse_ui(const struct request *q, struct bytes rest, struct operation *op)
{
	struct buf name = { 0 };

	if (op->ui_off)
		return operation_refuse(op, ERR_NOT_FOUND, "[http] ui disables the web UI");
	/* A generated client encodes the slash of lib/. */
	op->note.list = blob_new(text_percent_decode(rest, false, &name) ? buf_bytes(&name) : rest);
	buf_free(&name);
	return native_parse_status(q, rest, op);
}

static void render_no_ui_file(struct answer a, struct response *out)
{
	a.error = ERR_NOT_FOUND;
	a.text = bytes_text("the web UI has no such file; it begins at /ui/");
	native_error(&a, out);
}

/* The page gets its tokens from the issuers itself. */
static void add_page_policy(const struct about *about, struct response *out)
{
	json_t *issuers = native_list_sign_ins(about);
	struct buf origins = { 0 };
	char *policy;

	for (size_t i = 0; i < json_array_size(issuers); i++) {
		const struct bytes origin =
		    issuer_url_origin(jwt_text(json_array_get(issuers, i), "token_endpoint"));

		buf_append_text(&origins, origin.size > 0 ? " " : "");
		buf_append(&origins, origin);
	}
	policy = xasprintf(PAGE_POLICY, buf_text(&origins));
	response_header(out, "Content-Security-Policy", policy);
	free(policy);
	buf_free(&origins);
	json_decref(issuers);
}

void native_render_ui(const struct answer *a, struct response *out)
{
	const struct ui_file *file = find_ui_file(blob_bytes(a->note->list));

	if (file == NULL) {
		render_no_ui_file(*a, out);
		return;
	}
	out->status = 200;
	out->body = bytes_text(file->text);
	native_headers(a, out);
	response_header(out, "Content-Type", file->type);
	if (strcmp(file->type, TYPE_html) != 0)
		return;
	out->own_policy = true;
	add_page_policy(a->about, out);
	response_header(out, "Referrer-Policy", "same-origin");
}

void native_render_ui_redirect(const struct answer *a, struct response *out)
{
	out->status = 301;
	native_headers(a, out);
	/* Relative, because a proxy may serve this node under a prefix. */
	response_header(out, "Location", "ui/");
}
