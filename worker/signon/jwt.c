#include "worker/signon/jwt.h"

#include "common/text/base64.h"

bool jwt_decode_base64(struct bytes text, struct buf *to)
{
	size_t bad;

	for (size_t i = 0; i < text.size; i++) {
		const uint8_t c = text.data[i];

		if ((c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' &&
		    c != '_')
			return false;
	}
	return text_base64_decode_leniently(text, BASE64_LOOSE, to, &bad);
}

json_t *jwt_parse_object(struct bytes text)
{
	json_t *object = text.size > 0
			     ? json_loadb((const char *)text.data, text.size, JSON_REJECT_DUPLICATES, NULL)
			     : NULL;

	if (json_is_object(object))
		return object;
	json_decref(object);
	return NULL;
}

struct bytes jwt_text(const json_t *object, const char *name)
{
	const json_t *member = json_object_get(object, name);

	return bytes_of(json_string_value(member), json_string_length(member));
}

/* Takes the text up to the next dot, and that dot, off *rest. NULL: there is none, or the part is no object. */
static json_t *take_jwt_part(struct bytes *rest)
{
	struct buf decoded = { 0 };
	json_t *object = NULL;

	if (bytes_has(*rest, '.') && jwt_decode_base64(bytes_cut(rest, '.'), &decoded))
		object = jwt_parse_object(buf_bytes(&decoded));
	buf_free(&decoded);
	return object;
}

const char *jwt_parse(struct bytes text, struct jwt *out)
{
	struct bytes rest = text;

	*out = (struct jwt){ .header = take_jwt_part(&rest) };
	if (out->header == NULL)
		return "it is not a JWT, or its header has a member twice";
	if ((out->claims = take_jwt_part(&rest)) == NULL)
		return "its claims are not a JSON object, or one of them appears twice";
	out->signed_part = bytes_of(text.data, text.size - rest.size - 1);
	if (!jwt_decode_base64(rest, &out->signature))
		return "its signature is not base64url";
	/* RFC 7515 §4.1.11. No extension is known here. */
	return json_object_get(out->header, "crit") != NULL ? "its header has crit" : NULL;
}

bool jwt_has_form(struct bytes text, size_t header_bytes_most)
{
	struct bytes beginning =
	    bytes_of(text.data, text.size < header_bytes_most ? text.size : header_bytes_most);
	json_t *header = take_jwt_part(&beginning);
	const bool has_header = header != NULL;
	size_t dots = 0;

	json_decref(header);
	for (size_t i = 0; has_header && i < text.size; i++)
		dots += text.data[i] == '.';
	return dots == 2;
}

void jwt_fini(struct jwt *t)
{
	json_decref(t->header);
	json_decref(t->claims);
	if (t->signature.data != NULL)
		explicit_bzero(t->signature.data, t->signature.cap);
	buf_free(&t->signature);
}
