#include "worker/api/consul/path.h"

#include "common/text/url.h"
#include "worker/api/consul/json.h"
#include "worker/api/consul/reply.h"

enum err consul_redirect(const struct request *q, struct operation *op, struct bytes path)
{
	struct buf target = { 0 };

	percent_encode_except(&target, path, "/$&+,:;=@");
	operation_put_target(&target, &(struct request){ .query = q->query }, "");
	op->note.target = blob_new(buf_bytes(&target));
	buf_free(&target);
	return consul_refuse(op, 301, "%s", "");
}

static bool may_be_unclean(struct bytes path)
{
	for (size_t i = 1; i < path.size; i++)
		if (path.data[i - 1] == '/' && (path.data[i] == '/' || path.data[i] == '.'))
			return true;
	return false;
}

/* As Go's path.Clean(), but a slash at the end stays. */
static void put_clean_path(struct buf *to, struct bytes path)
{
	for (size_t at = 0, end; at < path.size; at = end + 1) {
		struct bytes name;

		for (end = at; end < path.size && path.data[end] != '/';)
			end++;
		name = bytes_between(path, at, end);
		if (bytes_equal(name, bytes_text(".."))) {
			while (to->size > 0 && to->data[--to->size] != '/')
				continue;
		} else if (name.size > 0 && !bytes_equal(name, bytes_text("."))) {
			buf_append_text(to, "/");
			buf_append(to, name);
		}
	}
	if (to->size == 0 || path.data[path.size - 1] == '/')
		buf_append_text(to, "/");
}

enum err consul_check_path(const struct request *q, struct operation *op)
{
	struct buf clean = { 0 }, *path = &op->after;
	enum err e = ERR_OK;

	if (!text_percent_decode(q->path, false, path))
		e = consul_refuse(op, 400, "400 Bad Request");
	else if (!consul_is_printable(buf_bytes(path)))
		e = consul_refuse(op, 400, "%s", "");
	else if (may_be_unclean(buf_bytes(path)))
		put_clean_path(&clean, buf_bytes(path));
	if (clean.size > 0 && !bytes_equal(buf_bytes(&clean), buf_bytes(path)))
		e = consul_redirect(q, op, buf_bytes(&clean));
	buf_free(&clean);
	buf_clear(path);
	return e;
}
