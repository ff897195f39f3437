#include "worker/kv/record.h"

#include "common/varint.h"

#define FORMAT 1
#define FORMAT_STUB 2 /* in TABLE_KEYS, from FEATURE_LEVEL_VALUE_FILES on */
#define FORMAT_LEVEL 2 /* of the meta record, above feature level 0 */
#define FORMAT_REVISION 3 /* of the meta record, from FEATURE_LEVEL_REVISIONS on */

/* Where a stub has its fields. */
enum { STUB_AT_OFFSET = 1, STUB_AT_SIZE = 5, STUB_AT_LOW = 9, STUB_AT_HIGH = 17, STUB_AT_FILE = 25 };

enum attribute {
	ATTRIBUTE_END = 0,
	ATTRIBUTE_CONTENT_TYPE = 1,
	ATTRIBUTE_EXPIRES = 2,
	ATTRIBUTE_LOCK_INDEX = 3, /* a u64 */
	ATTRIBUTE_BYLINE = 4,
};

#define RECORD_NUMBERS 5 /* the varints before the attributes */

enum claim_bit { CLAIM_OWN = 1 << 0, CLAIM_GENERATION = 1 << 1, CLAIM_SIGN_ON = 1 << 2 };

static inline struct bytes get_rest(struct reader *r)
{
	return wire_get_raw(r, r->left);
}

static inline struct bytes get_counted(struct reader *r)
{
	uint64_t size = varint_get(r);

	if (size > r->left)
		r->bad = true;
	return wire_get_raw(r, r->bad ? 0 : (size_t)size);
}

/* Returns true if the format is known; otherwise *e says what is wrong. */
static inline bool record_begins(struct reader *r, enum err *e)
{
	uint8_t format = wire_get_u8(r);

	*e = r->bad ? ERR_DAMAGED : format == FORMAT ? ERR_OK : ERR_VERSION;
	return *e == ERR_OK;
}

static inline enum err end_record(const struct reader *r)
{
	return reader_done(r) ? ERR_OK : ERR_DAMAGED;
}

void record_put(struct buf *b, const struct record *r)
{
	wire_put_u8(b, FORMAT);
	varint_put(b, r->create);
	varint_put(b, r->modify);
	varint_put(b, r->version);
	varint_put(b, r->lease);
	varint_put(b, r->flags);
	if (r->byline.size > 0) {
		wire_put_u8(b, ATTRIBUTE_BYLINE);
		varint_put(b, r->byline.size);
		buf_append(b, r->byline);
	}
	if (r->content_type.size > 0) {
		wire_put_u8(b, ATTRIBUTE_CONTENT_TYPE);
		varint_put(b, r->content_type.size);
		buf_append(b, r->content_type);
	}
	if (r->expires) {
		wire_put_u8(b, ATTRIBUTE_EXPIRES);
		varint_put(b, 0);
	}
	if (r->lock_index != 0) {
		wire_put_u8(b, ATTRIBUTE_LOCK_INDEX);
		varint_put(b, sizeof(r->lock_index));
		wire_put_u64(b, r->lock_index);
	}
	wire_put_u8(b, ATTRIBUTE_END);
	buf_append(b, r->value);
}

static void get_attributes(struct reader *r, struct record *out)
{
	uint8_t tag;

	/* Nearly every record begins with a short byline. */
	if (r->left >= 2 && r->at[0] == ATTRIBUTE_BYLINE && r->at[1] < 0x80) {
		const size_t size = r->at[1];

		wire_get_raw(r, 2);
		out->byline = wire_get_raw(r, size);
	}
	while ((tag = wire_get_u8(r)) != ATTRIBUTE_END && !r->bad) {
		struct bytes content = get_counted(r);

		if (tag == ATTRIBUTE_BYLINE)
			out->byline = content;
		if (tag == ATTRIBUTE_CONTENT_TYPE)
			out->content_type = content;
		out->expires |= tag == ATTRIBUTE_EXPIRES;
		if (tag == ATTRIBUTE_LOCK_INDEX) {
			struct reader number = reader_of(content);

			out->lock_index = wire_get_u64(&number);
			r->bad |= !reader_done(&number);
		}
	}
}

bool row_is_stub(struct bytes row)
{
	return row.size > 0 && row.data[0] == FORMAT_STUB;
}

void stub_put(struct buf *b, const struct stub *s)
{
	uint8_t *at = buf_reserve(b, STUB_AT_FILE);

	at[0] = FORMAT_STUB;
	wire_store_u32(at + STUB_AT_OFFSET, s->place.offset);
	wire_store_u32(at + STUB_AT_SIZE, s->place.size);
	wire_store_u64(at + STUB_AT_LOW, s->share.low);
	wire_store_u64(at + STUB_AT_HIGH, s->share.high);
	b->size += STUB_AT_FILE;
	varint_put(b, s->place.file);
	buf_append(b, s->head);
}

/* Inlined, so that each caller decodes only the fields that it uses. */
__attribute__((always_inline)) static inline bool decode_stub(struct bytes from, struct stub *out)
{
	struct reader r = reader_of(from);
	const uint8_t *at = wire_get_raw(&r, STUB_AT_FILE).data;

	if (r.bad || at[0] != FORMAT_STUB)
		return false;
	out->place.offset = wire_load_u32(at + STUB_AT_OFFSET);
	out->place.size = wire_load_u32(at + STUB_AT_SIZE);
	out->share.low = wire_load_u64(at + STUB_AT_LOW);
	out->share.high = wire_load_u64(at + STUB_AT_HIGH);
	out->place.file = varint_get(&r);
	out->head = get_rest(&r);
	return out->head.size > 0 && out->place.size <= KV_LARGE_VALUE_BYTES_MAX;
}

enum err stub_get(struct bytes from, struct stub *out)
{
	if (decode_stub(from, out))
		return ERR_OK;
	*out = (struct stub){ 0 };
	return ERR_DAMAGED;
}

size_t row_record_bytes(struct bytes row)
{
	struct stub s;

	return decode_stub(row, &s) ? s.head.size + s.place.size : row.size;
}

/* Scans and hashes call this for each row, so it only skips the numbers. */
struct bytes record_find_byline(struct bytes record, size_t *tag_at)
{
	size_t at = 1;
	struct reader r;
	struct bytes byline;

	for (unsigned left = RECORD_NUMBERS; left > 0 && at < record.size; at++)
		left -= record.data[at] < 0x80;
	if (at >= record.size || record.data[at] != ATTRIBUTE_BYLINE)
		return (struct bytes){ NULL, 0 };
	r = reader_of(bytes_from(record, at + 1));
	byline = get_counted(&r);
	*tag_at = at;
	return r.bad ? (struct bytes){ NULL, 0 } : byline;
}

size_t row_bytes_without_byline(struct bytes row)
{
	struct stub s;
	const bool is_stub = decode_stub(row, &s);
	const struct bytes head = is_stub ? s.head : row;
	const size_t bytes = head.size + (is_stub ? s.place.size : 0);
	size_t at = 0;
	const struct bytes byline = record_find_byline(head, &at);

	return byline.size == 0 ? bytes : bytes - ((size_t)(byline.data - head.data) + byline.size - at);
}

enum err record_get(struct bytes from, struct record *out)
{
	struct stub stub = { .head = from };
	struct reader r;
	enum err e;

	*out = (struct record){ 0 };
	if (row_is_stub(from) && !decode_stub(from, &stub))
		return ERR_DAMAGED;
	r = reader_of(stub.head);
	if (!record_begins(&r, &e))
		return e;
	out->create = varint_get(&r);
	out->modify = varint_get(&r);
	out->version = varint_get(&r);
	out->lease = varint_get(&r);
	out->flags = varint_get(&r);
	get_attributes(&r, out);
	out->value = get_rest(&r);
	out->value_size = out->value.size + stub.place.size;
	return end_record(&r);
}

static struct kv_record told_record(
    struct bytes key, const struct record *record, struct bytes value, struct audience *to)
{
	const struct bytes byline = byline_shown(record->byline, to->hides_authors);

	to->byline_bytes += kv_record_byline_bytes(byline);
	return (struct kv_record){
		.key = key,
		.create = record->create,
		.modify = record->modify,
		.version = record->version,
		.content_type = record->content_type,
		.value = value,
		.lease = record->lease,
		.flags = record->flags,
		.lock_index = record->lock_index,
		.byline = byline,
	};
}

static void tell_record(
    struct bytes key, const struct record *record, struct bytes value, struct audience *to, struct buf *out)
{
	const struct kv_record told = told_record(key, record, value, to);

	kv_record_put(out, &told);
}

void record_tell_deletion(
    struct bytes key, uint64_t revision, struct bytes byline, struct audience *to, struct buf *out)
{
	tell_record(key, &(struct record){ .modify = revision, .byline = byline }, (struct bytes){ NULL, 0 },
	    to, out);
}

enum err record_tell_around_value(
    struct bytes key, const struct stub *stub, struct audience *to, struct buf *out, size_t *value_at)
{
	struct record record;
	struct kv_record told;
	enum err e = record_get(stub->head, &record);

	if (e != ERR_OK)
		return e;
	if (record.value_size > 0)
		return ERR_DAMAGED;
	told = told_record(key, &record, (struct bytes){ NULL, stub->place.size }, to);
	*value_at = kv_record_put_around_value(out, &told);
	return ERR_OK;
}

enum err record_tell_size(struct bytes key, struct bytes row, struct audience *to, struct buf *out)
{
	struct record record;
	uint8_t size[sizeof(uint32_t)];
	enum err e = record_get(row, &record);

	if (e != ERR_OK)
		return e;
	wire_store_u32(size, (uint32_t)record.value_size);
	tell_record(key, &record, bytes_of(size, sizeof(size)), to, out);
	return ERR_OK;
}

enum err record_tell(
    struct bytes key, struct bytes encoded, bool key_only, struct audience *to, struct buf *out)
{
	struct record record;
	enum err e = record_get(encoded, &record);

	if (e == ERR_OK && !key_only && row_is_stub(encoded))
		return ERR_DAMAGED;
	if (e == ERR_OK)
		tell_record(key, &record, key_only ? (struct bytes){ NULL, 0 } : record.value, to, out);
	return e;
}

void token_record_put(struct buf *b, const struct token_record *r)
{
	wire_put_u8(b, FORMAT);
	varint_put(b, r->time_ms);
	varint_put(b, r->index);
	wire_put_u64(b, r->operation.low);
	wire_put_u64(b, r->operation.high);
	buf_append(b, r->result);
}

enum err token_record_get(struct bytes from, struct token_record *out)
{
	struct reader r = reader_of(from);
	enum err e;

	*out = (struct token_record){ 0 };
	if (!record_begins(&r, &e))
		return e;
	out->time_ms = varint_get(&r);
	out->index = varint_get(&r);
	out->operation.low = wire_get_u64(&r);
	out->operation.high = wire_get_u64(&r);
	out->result = get_rest(&r);
	return end_record(&r);
}

void age_record_put(struct buf *b, const struct age_record *r)
{
	wire_put_u8(b, FORMAT);
	varint_put(b, r->time_ms);
	buf_append(b, r->token_key);
}

enum err age_record_get(struct bytes from, struct age_record *out)
{
	struct reader r = reader_of(from);
	enum err e;

	*out = (struct age_record){ 0 };
	if (!record_begins(&r, &e))
		return e;
	out->time_ms = varint_get(&r);
	out->token_key = get_rest(&r);
	return end_record(&r);
}

void members_record_put(struct buf *b, const struct members_record *r)
{
	wire_put_u8(b, FORMAT);
	varint_put(b, r->index);
	buf_append(b, r->members);
}

enum err members_record_get(struct bytes from, struct members_record *out)
{
	struct reader r = reader_of(from);
	enum err e;

	*out = (struct members_record){ 0 };
	if (!record_begins(&r, &e))
		return e;
	out->index = varint_get(&r);
	out->members = get_rest(&r);
	return end_record(&r);
}

void lease_record_put(struct buf *b, const struct lease_record *r)
{
	wire_put_u8(b, FORMAT);
	varint_put(b, r->ttl_ms);
	varint_put(b, r->until_ms);
	varint_put(b, r->written);
	varint_put(b, r->owner);
	varint_put(b, r->flags);
	if ((r->flags & LEASE_SESSION) != 0)
		varint_put(b, r->delay_ms);
}

enum err lease_record_get(struct bytes from, struct lease_record *out)
{
	struct reader r = reader_of(from);
	enum err e;

	*out = (struct lease_record){ 0 };
	if (!record_begins(&r, &e))
		return e;
	out->ttl_ms = varint_get(&r);
	out->until_ms = varint_get(&r);
	out->written = varint_get(&r);
	out->owner = varint_get(&r);
	out->flags = varint_get(&r);
	out->delay_ms = (out->flags & LEASE_SESSION) != 0 ? varint_get(&r) : 0;
	return end_record(&r);
}

void claim_record_put(struct buf *b, const struct claim_record *r)
{
	wire_put_u8(b, FORMAT);
	varint_put(b, r->arrival);
	varint_put(b, r->ticket);
	varint_put(b, r->delay_ms);
	varint_put(b, r->caller.principal);
	wire_put_u8(
	    b, (uint8_t)((r->own ? CLAIM_OWN : 0) | (r->caller.generation != 0 ? CLAIM_GENERATION : 0) |
			 (r->sign_on.size > 0 ? CLAIM_SIGN_ON : 0)));
	if (r->caller.generation != 0)
		varint_put(b, r->caller.generation);
	if (r->sign_on.size > 0) {
		varint_put(b, r->sign_on.size);
		buf_append(b, r->sign_on);
	}
	buf_append(b, r->value);
}

enum err claim_record_get(struct bytes from, struct claim_record *out)
{
	struct reader r = reader_of(from);
	uint8_t bits;
	enum err e;

	*out = (struct claim_record){ 0 };
	if (!record_begins(&r, &e))
		return e;
	out->arrival = varint_get(&r);
	out->ticket = varint_get(&r);
	out->delay_ms = varint_get(&r);
	out->caller.principal = varint_get(&r);
	bits = wire_get_u8(&r);
	out->own = (bits & CLAIM_OWN) != 0;
	out->caller.generation = (bits & CLAIM_GENERATION) != 0 ? varint_get(&r) : 0;
	if ((bits & CLAIM_SIGN_ON) != 0)
		out->sign_on = get_counted(&r);
	out->value = get_rest(&r);
	return end_record(&r);
}

void session_record_put(struct buf *b, const struct kv_session *r)
{
	wire_put_u8(b, FORMAT);
	kv_session_put(b, r);
}

enum err session_record_get(struct bytes from, struct kv_session *out)
{
	struct reader r = reader_of(from);
	enum err e;

	if (!record_begins(&r, &e))
		return e;
	kv_session_get(&r, out);
	return end_record(&r);
}

void tombstone_record_put(struct buf *b, const struct tombstone_record *r)
{
	wire_put_u8(b, FORMAT);
	for (size_t level = 0; level < TOMBSTONE_LEVELS; level++)
		for (size_t slot = 0; slot < TOMBSTONE_SLOTS; slot++)
			varint_put(b, r->revisions[level][slot]);
}

enum err tombstone_record_get(struct bytes from, struct tombstone_record *out)
{
	struct reader r = reader_of(from);
	enum err e;

	if (!record_begins(&r, &e))
		return e;
	for (size_t level = 0; level < TOMBSTONE_LEVELS; level++)
		for (size_t slot = 0; slot < TOMBSTONE_SLOTS; slot++)
			out->revisions[level][slot] = varint_get(&r);
	return end_record(&r);
}

void principal_record_put(struct buf *b, const struct kv_principal *r)
{
	wire_put_u8(b, FORMAT);
	kv_principal_put(b, r);
}

enum err principal_record_get(struct bytes from, struct kv_principal *out)
{
	struct reader r = reader_of(from);
	enum err e;

	if (!record_begins(&r, &e))
		return e;
	kv_principal_get(&r, out);
	return end_record(&r);
}

void quota_record_put(struct buf *b, const struct quota_record *r)
{
	wire_put_u8(b, FORMAT);
	varint_put(b, r->number);
	varint_put(b, r->max_bytes);
	varint_put(b, r->max_keys);
	varint_put(b, r->used_bytes);
	varint_put(b, r->used_keys);
	buf_append(b, r->uncounted);
}

enum err quota_record_get(struct bytes from, struct quota_record *out)
{
	struct reader r = reader_of(from);
	enum err e;

	*out = (struct quota_record){ 0 };
	if (!record_begins(&r, &e))
		return e;
	out->number = varint_get(&r);
	out->max_bytes = varint_get(&r);
	out->max_keys = varint_get(&r);
	out->used_bytes = varint_get(&r);
	out->used_keys = varint_get(&r);
	out->uncounted = get_rest(&r);
	return end_record(&r);
}

void alarm_record_put(struct buf *b, const struct alarm_record *r)
{
	wire_put_u8(b, FORMAT);
	varint_put(b, r->wanted);
	varint_put(b, r->member);
}

enum err alarm_record_get(struct bytes from, struct alarm_record *out)
{
	struct reader r = reader_of(from);
	enum err e;

	*out = (struct alarm_record){ 0 };
	if (!record_begins(&r, &e))
		return e;
	out->wanted = varint_get(&r);
	out->member = varint_get(&r);
	return end_record(&r);
}

void number_record_put(struct buf *b, const struct number_record *r)
{
	wire_put_u8(b, FORMAT);
	varint_put(b, r->value);
}

enum err number_record_get(struct bytes from, struct number_record *out)
{
	struct reader r = reader_of(from);
	enum err e;

	*out = (struct number_record){ 0 };
	if (!record_begins(&r, &e))
		return e;
	out->value = varint_get(&r);
	return end_record(&r);
}

void meta_record_put(struct buf *b, const struct kv_meta *m)
{
	bool counts = m->level >= FEATURE_LEVEL_REVISIONS;

	wire_put_u8(b, counts ? FORMAT_REVISION : m->level > 0 ? FORMAT_LEVEL : FORMAT);
	wire_put_u64(b, m->applied_term);
	wire_put_u64(b, m->applied_index);
	wire_put_u64(b, m->time_ms);
	wire_put_u64(b, m->tokens);
	wire_put_u64(b, m->hash.low);
	wire_put_u64(b, m->hash.high);
	if (counts)
		wire_put_u64(b, m->revision);
}

enum err meta_record_get(struct bytes from, struct kv_meta *out)
{
	struct reader r = reader_of(from);
	uint8_t format = wire_get_u8(&r);

	*out = (struct kv_meta){ 0 };
	if (r.bad)
		return ERR_DAMAGED;
	if (format < FORMAT || format > FORMAT_REVISION)
		return ERR_VERSION;
	/* The least level of that format; TABLE_SETTINGS has the number. */
	out->level = format == FORMAT_REVISION ? FEATURE_LEVEL_REVISIONS : format == FORMAT_LEVEL;
	out->applied_term = wire_get_u64(&r);
	out->applied_index = wire_get_u64(&r);
	out->time_ms = wire_get_u64(&r);
	out->tokens = wire_get_u64(&r);
	out->hash.low = wire_get_u64(&r);
	out->hash.high = wire_get_u64(&r);
	out->revision = format == FORMAT_REVISION ? wire_get_u64(&r) : out->applied_index;
	return end_record(&r);
}

void mark_record_put(struct buf *b, const struct mark_record *r)
{
	wire_put_u8(b, FORMAT);
	wire_put_u64(b, r->index);
	wire_put_bytes(b, r->text);
}

enum err mark_record_get(struct bytes from, struct mark_record *out)
{
	struct reader r = reader_of(from);
	enum err e;

	*out = (struct mark_record){ 0 };
	if (!record_begins(&r, &e))
		return e;
	out->index = wire_get_u64(&r);
	out->text = wire_get_bytes(&r);
	return end_record(&r);
}

void value_head_record_put(struct buf *b, const struct value_head_record *r)
{
	wire_put_u8(b, FORMAT);
	varint_put(b, r->last);
	varint_put(b, r->floor);
}

enum err value_head_record_get(struct bytes from, struct value_head_record *out)
{
	struct reader r = reader_of(from);
	enum err e;

	*out = (struct value_head_record){ 0 };
	if (!record_begins(&r, &e))
		return e;
	out->last = varint_get(&r);
	out->floor = varint_get(&r);
	return end_record(&r);
}

void value_file_record_put(struct buf *b, const struct value_file_record *r)
{
	wire_put_u8(b, FORMAT);
	varint_put(b, r->size);
	varint_put(b, r->live);
	varint_put(b, r->replaced);
}

enum err value_file_record_get(struct bytes from, struct value_file_record *out)
{
	struct reader r = reader_of(from);
	enum err e;

	*out = (struct value_file_record){ 0 };
	if (!record_begins(&r, &e))
		return e;
	out->size = varint_get(&r);
	out->live = varint_get(&r);
	out->replaced = varint_get(&r);
	return end_record(&r);
}
