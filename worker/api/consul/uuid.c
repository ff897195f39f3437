#include "worker/api/consul/uuid.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/text/text.h"
#include "worker/kv/format/format.h"

#define UUID_BYTES 36
#define HYPHENS 4
#define LOOKUP_FAILED "failed session lookup: index error: "

/* Clients keep ids over upgrades, so this function must never change. */
static uint64_t check_of_lease(uint64_t lease)
{
	uint64_t mixed = (lease ^ lease >> 32) * UINT64_C(0x9e3779b97f4a7c15);

	return (mixed ^ mixed >> 29) * UINT64_C(0x9e3779b97f4a7c15);
}

static void format_uuid(char text[UUID_BYTES + 1], uint64_t lease)
{
	uint64_t check = check_of_lease(lease);

	snprintf(text, UUID_BYTES + 1, "%08" PRIx32 "-%04" PRIx16 "-%04" PRIx16 "-%04" PRIx16 "-%012" PRIx64,
	    (uint32_t)(lease >> 32), (uint16_t)(lease >> 16), (uint16_t)lease, (uint16_t)(check >> 48),
	    check & UINT64_MAX >> 16);
}

void consul_put_uuid(struct buf *out, uint64_t lease)
{
	char text[UUID_BYTES + 1];

	format_uuid(text, lease);
	buf_append_text(out, text);
}

uint64_t consul_lease_of_uuid(struct bytes text)
{
	char digits[17] = { 0 }, expected[UUID_BYTES + 1];
	uint64_t lease;

	if (text.size != UUID_BYTES)
		return 0;
	memcpy(digits, text.data, 8);
	memcpy(digits + 8, text.data + 9, 4);
	memcpy(digits + 12, text.data + 14, 4);
	lease = strtoull(digits, NULL, 16);
	format_uuid(expected, lease);
	return lease <= KV_LEASE_ID_MAX && text_is(text, expected) ? lease : 0;
}

static bool put_bad_uuid_byte(struct buf *out, struct bytes text)
{
	for (size_t i = 0; i < text.size; i++) {
		uint8_t c = text.data[i];

		if (c == '-' || isxdigit(c))
			continue;
		buf_printf(out, LOOKUP_FAILED "Invalid UUID: encoding/hex: invalid byte: U+%04X", c);
		if (c >= ' ' && c <= '~')
			buf_printf(out, " '%c'", c);
		return true;
	}
	return false;
}

bool consul_put_uuid_mistake(struct buf *out, struct bytes text)
{
	size_t hyphens = 0;

	for (size_t i = 0; i < text.size; i++)
		hyphens += text.data[i] == '-';
	if (text.size != UUID_BYTES)
		buf_append_text(out, LOOKUP_FAILED "UUID must be 36 characters");
	else if (hyphens > HYPHENS)
		buf_printf(out, LOOKUP_FAILED "UUID should have maximum of 4 hyphens; got %zu", hyphens);
	else if (hyphens % 2 != 0)
		buf_append_text(out, LOOKUP_FAILED "Input (without hyphens) must be even length");
	else
		return put_bad_uuid_byte(out, text);
	return true;
}

void consul_put_session_error(struct buf *out, struct bytes session)
{
	if (session.size == 0)
		buf_append_text(out, "missing session");
	else if (!consul_put_uuid_mistake(out, session))
		buf_printf(out, "invalid session \"%.*s\"", (int)session.size, (const char *)session.data);
}
