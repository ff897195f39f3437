#include "tests/unit/ctl/etcd/fake_etcd.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "ctl/etcd/client.h"
#include "worker/kv/kv.h"

#define PIECE_ITEMS_MOST 4

struct fake_etcd fake;

struct etcd_client {
	uint64_t connection; /* rises with each failure */
};

struct etcd_call {
	struct etcd_client *client;
	uint64_t connection;
	enum etcd_method method;
	bool begun, whole, compacted;
	struct buf items; /* the rest of the response, as struct fake_record */
	int64_t revision; /* of the header; for a watch, the next one to send */
	int64_t number; /* the count, or the time to live */
	bool more;
	/* The last piece. */
	union {
		Etcd__RangeResponse range;
		Etcd__WatchResponse watch;
		Etcd__LeaseLeasesResponse leases;
		Etcd__LeaseTimeToLiveResponse lease;
	} response;
	Etcd__Header header;
	Etcd__KeyValue records[PIECE_ITEMS_MOST], *record_list[PIECE_ITEMS_MOST];
	Etcd__Event events[PIECE_ITEMS_MOST], *event_list[PIECE_ITEMS_MOST];
	Etcd__LeaseId ids[PIECE_ITEMS_MOST], *id_list[PIECE_ITEMS_MOST];
};

/* --- the store --- */

static bool happens(unsigned percent)
{
	return random_below(&fake.random, 100) < percent;
}

static void add_item(struct buf *to, struct fake_record r)
{
	buf_append(to, bytes_of(&r, sizeof(r)));
}

static const struct fake_record *item_at(const struct buf *items, size_t i)
{
	return (i + 1) * sizeof(struct fake_record) <= items->size ? (struct fake_record *)items->data + i
								   : NULL;
}

static void change(size_t key, bool puts, int64_t lease)
{
	struct fake_record *r = &fake.now[key];
	int64_t revision = fake.revision + 1;

	if (r->modify == revision || (!puts && r->version == 0))
		return;
	*r = puts ? (struct fake_record){ key, r->version > 0 ? r->create : revision, revision,
		r->version + 1, lease }
		  : (struct fake_record){ .key = key, .modify = revision };
	add_item(&fake.history, *r);
}

static void write_once(void)
{
	int64_t lease = (int64_t)random_below(&fake.random, FAKE_LEASES);
	size_t before = fake.history.size;

	if (lease != 0 && happens(20)) {
		fake.alive[lease] = !fake.alive[lease];
		for (size_t key = 0; key < fake.key_count; key++)
			if (fake.now[key].lease == lease)
				change(key, false, 0);
	} else {
		do
			change(random_below(&fake.random, fake.key_count), happens(60),
			    fake.alive[lease] ? lease : 0);
		while (happens(50));
	}
	fake.revision += fake.history.size > before;
}

static void pass_time(void)
{
	while (happens(fake.writes))
		write_once();
	if (happens(fake.compactions))
		fake.compacted = MAX(fake.compacted, fake.revision - (int64_t)random_below(&fake.random, 4));
}

static int compare_keys(const void *a, const void *b)
{
	return bytes_compare(buf_bytes(a), buf_bytes(b));
}

void fake_etcd_start(uint64_t seed, struct buf *keys, size_t count)
{
	qsort(keys, count, sizeof(*keys), compare_keys);
	fake = (struct fake_etcd){
		.random = { seed }, .keys = keys, .key_count = count, .revision = 1, .value_bytes = 8
	};
	fake.now = xcalloc(count, sizeof(*fake.now));
	fake.alive[1] = fake.alive[FAKE_LEASES] = true;
	for (size_t key = 0; key < count; key++)
		change(key, true, key % 4 == 1);
	fake.revision++;
}

void fake_etcd_stop(void)
{
	for (size_t key = 0; key < fake.key_count; key++)
		buf_free(&fake.keys[key]);
	free(fake.keys);
	free(fake.now);
	buf_free(&fake.history);
}

struct fake_record *fake_etcd_at(int64_t revision)
{
	struct fake_record *state = xcalloc(fake.key_count, sizeof(*state));
	const struct fake_record *r;

	for (size_t i = 0; (r = item_at(&fake.history, i)) != NULL && r->modify <= revision; i++)
		state[r->key] = *r;
	return state;
}

struct bytes fake_etcd_value(const struct fake_record *r)
{
	static uint8_t noise[KV_VALUE_BYTES_MAX + 256];

	for (size_t i = 0; noise[255] == 0 && i < 256; i++)
		noise[i] = (uint8_t)i;
	return bytes_of(noise + r->modify % 256, r->version == 0            ? 0
						 : r->key < fake.short_keys ? 1
									    : fake.value_bytes);
}

int64_t fake_etcd_ttl_s(int64_t lease)
{
	return 200 * lease;
}

/* --- requests --- */

static size_t find_key(struct bytes key)
{
	size_t low = 0, high = fake.key_count;

	while (low < high) {
		size_t middle = (low + high) / 2;

		if (bytes_compare(buf_bytes(&fake.keys[middle]), key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static void answer_range(struct etcd_call *c, const Etcd__RangeRequest *q)
{
	struct bytes end = bytes_of(q->range_end.data, q->range_end.len);
	size_t to = bytes_equal(end, bytes_of("", 1)) ? fake.key_count : find_key(end);
	struct fake_record *past = q->revision > 0 ? fake_etcd_at(q->revision) : NULL;
	const struct fake_record *state = past != NULL ? past : fake.now;
	uint64_t bytes = 0;

	assert(q->revision <= fake.revision && !q->serializable);
	if (end.size == 0 && !q->count_only)
		to = find_key(bytes_of(q->key.data, q->key.len)) + 1;
	c->compacted = q->revision > 0 && q->revision < fake.compacted;
	for (size_t key = find_key(bytes_of(q->key.data, q->key.len)); key < to; key++)
		if (state[key].version > 0 && ++c->number <= q->limit) {
			add_item(&c->items, state[key]);
			bytes += fake_etcd_value(&state[key]).size;
		}
	c->more = !q->count_only && c->number > q->limit;
	fake.counted += (uint64_t)c->number;
	fake.pages += !q->count_only;
	fake.page_bytes_most = MAX(fake.page_bytes_most, bytes);
	if (fake.page_bytes_limit > 0 && bytes > fake.page_bytes_limit)
		etcd_client_note_failure(c->client, "");
	free(past);
}

struct etcd_call *etcd_call_start(
    struct etcd_client *s, enum etcd_method method, const ProtobufCMessage *request)
{
	struct etcd_call *c = xmalloc(sizeof(*c));

	pass_time();
	*c = (struct etcd_call){
		.client = s, .connection = s->connection, .method = method, .revision = fake.revision
	};
	if (method == METHOD_RANGE) {
		answer_range(c, (const Etcd__RangeRequest *)request);
	} else if (method == METHOD_WATCH) {
		c->revision = ((const Etcd__WatchRequest *)request)->create->start_revision;
	} else if (method == METHOD_TIME_TO_LIVE) {
		int64_t id = ((const Etcd__LeaseTimeToLiveRequest *)request)->id;

		c->number = fake.alive[id] ? fake_etcd_ttl_s(id) : 0;
	} else {
		for (int64_t id = 1; id <= FAKE_LEASES; id++)
			if (fake.alive[id])
				add_item(&c->items, (struct fake_record){ .lease = id });
	}
	return c;
}

/* --- responses --- */

/* As in etcd, a watch at the revision of the compaction misses its deletions. */
static void gather_events(struct etcd_call *c)
{
	const struct fake_record *r;

	c->compacted = c->revision < fake.compacted;
	while (!c->compacted && c->revision <= fake.revision && (c->items.size == 0 || happens(70))) {
		for (size_t i = 0; (r = item_at(&fake.history, i)) != NULL; i++)
			if (r->modify == c->revision && (r->version > 0 || r->modify > fake.compacted))
				add_item(&c->items, *r);
		c->revision++;
	}
}

static size_t take_items(struct etcd_call *c)
{
	size_t most = 1 + random_below(&fake.random, PIECE_ITEMS_MOST), count;
	const struct fake_record *r;

	for (count = 0; count < most && (r = item_at(&c->items, count)) != NULL; count++) {
		Etcd__KeyValue *record = c->record_list[count] = &c->records[count];
		struct bytes value = fake_etcd_value(r);

		*record = (Etcd__KeyValue){ .key = { fake.keys[r->key].size, fake.keys[r->key].data },
			.create_revision = r->create,
			.mod_revision = r->modify,
			.version = r->version,
			.value = { value.size, (uint8_t *)value.data },
			.lease = r->lease };
		c->events[count] = (Etcd__Event){ .kv = record,
			.type = r->version > 0 ? ETCD__EVENT_TYPE__PUT : ETCD__EVENT_TYPE__DELETE };
		c->event_list[count] = &c->events[count];
		c->ids[count].id = r->lease;
		c->id_list[count] = &c->ids[count];
	}
	if (count > 0)
		buf_consume(&c->items, count * sizeof(*r));
	return count;
}

static struct response_piece make_piece(struct etcd_call *c)
{
	size_t count = take_items(c);

	c->whole = c->items.size == 0;
	c->header.revision = c->revision;
	if (c->method == METHOD_RANGE)
		c->response.range = (Etcd__RangeResponse){ .header = c->begun ? NULL : &c->header,
			.n_kvs = count,
			.kvs = c->record_list,
			.more = c->whole && c->more,
			.count = c->whole ? c->number : 0 };
	else if (c->method == METHOD_WATCH)
		c->response.watch = (Etcd__WatchResponse){ .created = !c->begun,
			.canceled = c->compacted,
			.compact_revision = c->compacted ? fake.compacted : 0,
			.cancel_reason = (char *)"",
			.n_events = count,
			.events = c->event_list };
	else if (c->method == METHOD_LEASES)
		c->response.leases = (Etcd__LeaseLeasesResponse){ .n_leases = count, .leases = c->id_list };
	else
		c->response.lease = (Etcd__LeaseTimeToLiveResponse){ .granted_ttl = c->number };
	c->begun = true;
	return (struct response_piece){ &c->response, c->whole };
}

enum call_result etcd_call_poll(struct etcd_call *c, struct span wait, struct response_piece *out)
{
	(void)wait;
	/* The watch must be faster than the writers. */
	if (c->method != METHOD_WATCH || happens(20))
		pass_time();
	if (c->connection == c->client->connection && happens(fake.failures))
		etcd_client_note_failure(c->client, "");
	if (c->connection != c->client->connection)
		return CALL_FAILURE;
	if (c->method != METHOD_WATCH && (c->compacted || c->whole))
		return c->compacted ? CALL_COMPACTED : CALL_END;
	if (c->method == METHOD_WATCH && c->whole) {
		gather_events(c);
		if (c->items.size == 0 && !c->compacted)
			return CALL_SILENCE;
	}
	*out = make_piece(c);
	return CALL_PIECE;
}

enum call_result etcd_call_receive(struct etcd_call *c, struct response_piece *out)
{
	enum call_result outcome = etcd_call_poll(c, span_ms(0), out);

	if (outcome != CALL_SILENCE)
		return outcome;
	etcd_client_note_failure(c->client, "");
	return CALL_FAILURE;
}

void etcd_call_end(struct etcd_call *c)
{
	if (c != NULL)
		buf_free(&c->items);
	free(c);
}

void etcd_client_note_failure(struct etcd_client *s, const char *why)
{
	(void)why;
	s->connection++;
}

void etcd_client_note_success(struct etcd_client *s)
{
	(void)s;
}

struct etcd_client *etcd_client_new(void)
{
	return xcalloc(1, sizeof(struct etcd_client));
}

void etcd_client_free(struct etcd_client *s)
{
	free(s);
}
