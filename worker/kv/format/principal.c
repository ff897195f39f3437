#include "worker/kv/format/principal.h"

#include <string.h>

#include "worker/kv/format/limits.h"

/* In `rights` and in `admin`, this bit announces the later fields. */
#define EXTENDED 0x80U

void kv_grant_put(struct buf *b, const struct kv_grant *m)
{
	wire_put_u8(b, m->realm);
	wire_put_u8(b, (uint8_t)(m->rights | (m->has_end ? EXTENDED : 0)));
	wire_put_bytes(b, m->prefix);
	if (m->has_end)
		wire_put_bytes(b, m->end);
}

bool kv_grant_get(struct reader *r, struct kv_grant *m)
{
	m->realm = wire_get_u8(r);
	m->rights = wire_get_u8(r);
	m->prefix = wire_get_bytes(r);
	m->has_end = (m->rights & EXTENDED) != 0;
	m->end = m->has_end ? wire_get_bytes(r) : bytes_of(NULL, 0);
	m->rights &= (uint8_t)~EXTENDED;
	return !r->bad;
}

struct kv_grant kv_grant_with_end(struct kv_grant g, struct buf *room)
{
	const struct bytes zero = bytes_of("", 1);

	if (g.has_end)
		return g;
	buf_clear(room);
	buf_append(room, g.prefix);
	while (room->size > 0 && ++room->data[room->size - 1] == 0)
		room->size--;
	g.has_end = true;
	g.prefix = g.prefix.size > 0 ? g.prefix : zero;
	g.end = room->size > 0 ? buf_bytes(room) : zero;
	return g;
}

bool kv_principal_is_extended(const struct kv_principal *m)
{
	return m->traits != 0 || m->roles.size > 0 || m->password.size > 0;
}

void kv_principal_put(struct buf *b, const struct kv_principal *m)
{
	wire_put_bytes(b, m->name);
	wire_put_u64(b, m->number);
	wire_put_u64(b, m->generation);
	wire_put_u64(b, m->written);
	wire_put_u8(b, (uint8_t)(m->admin | (kv_principal_is_extended(m) ? EXTENDED : 0)));
	wire_put_bytes(b, m->digest);
	wire_put_bytes(b, m->certificate);
	wire_put_bytes(b, m->grants);
	if (!kv_principal_is_extended(m))
		return;
	wire_put_u8(b, m->traits);
	wire_put_bytes(b, m->roles);
	wire_put_bytes(b, m->password);
	if ((m->traits & TRAIT_EXPIRES) != 0)
		wire_put_u64(b, m->expires_ms);
}

bool kv_principal_get(struct reader *r, struct kv_principal *m)
{
	*m = (struct kv_principal){ .name = wire_get_bytes(r) };
	m->number = wire_get_u64(r);
	m->generation = wire_get_u64(r);
	m->written = wire_get_u64(r);
	m->admin = wire_get_u8(r);
	m->digest = wire_get_bytes(r);
	m->certificate = wire_get_bytes(r);
	m->grants = wire_get_bytes(r);
	if ((m->admin & EXTENDED) != 0) {
		m->admin &= (uint8_t)~EXTENDED;
		m->traits = wire_get_u8(r);
		m->roles = wire_get_bytes(r);
		m->password = wire_get_bytes(r);
		m->expires_ms = (m->traits & TRAIT_EXPIRES) != 0 ? wire_get_u64(r) : 0;
		r->bad |= !kv_principal_is_extended(m);
	}
	return !r->bad;
}

bool kv_roles_have(struct bytes roles, struct bytes name)
{
	for (struct reader r = reader_of(roles); r.left > 0 && !r.bad;)
		if (bytes_equal(wire_get_bytes(&r), name))
			return true;
	return false;
}

void kv_roles_change(struct bytes roles, struct bytes name, bool has, struct buf *out)
{
	for (struct reader r = reader_of(roles); r.left > 0 && !r.bad;) {
		const struct bytes next = wire_get_bytes(&r);
		const int order = bytes_compare(next, name);

		if (has && order > 0)
			wire_put_bytes(out, name);
		has &= order <= 0;
		if (order != 0)
			wire_put_bytes(out, next);
	}
	if (has)
		wire_put_bytes(out, name);
}

static bool is_letter_or_digit(uint8_t c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

bool kv_name_is_valid(struct bytes name)
{
	for (size_t i = 0; i < name.size; i++) {
		uint8_t c = name.data[i];

		if (!is_letter_or_digit(c) && (i == 0 || (c != '.' && c != '_' && c != '-' && c != '@')))
			return false;
	}
	return name.size > 0 && name.size <= KV_NAME_BYTES_MAX;
}

bool kv_user_name_is_valid(struct bytes name)
{
	for (size_t i = 0; i < name.size; i++)
		if (name.data[i] < ' ' || name.data[i] == 0x7f)
			return false;
	return name.size > 0 && name.size <= KV_USER_NAME_BYTES_MAX && name.data[0] > '!';
}

/* "$2a$10$", the salt, and the hash itself. */
bool kv_password_hash_is_valid(struct bytes hash)
{
	const uint8_t *h = hash.data;
	int cost;

	if (hash.size != KV_PASSWORD_HASH_BYTES || memcmp(h, "$2", 2) != 0 ||
	    (h[2] != 'a' && h[2] != 'b' && h[2] != 'y') || h[3] != '$' || h[5] < '0' || h[5] > '9' ||
	    h[6] != '$')
		return false;
	for (size_t i = 7; i < hash.size; i++)
		if (!is_letter_or_digit(h[i]) && h[i] != '.' && h[i] != '/')
			return false;
	cost = (h[4] - '0') * 10 + (h[5] - '0');
	return cost >= 4 && cost <= KV_BCRYPT_COST_MAX;
}
