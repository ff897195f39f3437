#include <assert.h>
#include <sys/param.h>

#include "ctl/etcd/copy.h"
#include "ctl/etcd/pieces.h"
#include "tests/common/mem_table.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/kv/image/image.h"

/*
 * What holdfastctl gets from etcd: the body of a response to a Range, and then that of a watch from revision 10. The first byte
 * is the size of the network's packets. Whatever is accepted makes an image that a restore takes.
 */
static enum err take_piece(struct copy *c, const ProtobufCMessageDescriptor *type, struct piece piece)
{
	void *message = protobuf_c_message_unpack(type, NULL, piece.fields.size, piece.fields.data);
	const Etcd__RangeResponse *range = message;
	enum err e = ERR_OK;

	if (message == NULL)
		return ERR_DAMAGED;
	if (type == &etcd__watch_response__descriptor)
		e = copy_events(c, message, piece.last);
	else
		for (size_t i = 0; e == ERR_OK && i < range->n_kvs; i++)
			e = copy_record(c, range->kvs[i]);
	assert(e == ERR_OK || e == ERR_COMPACTED || (e == ERR_BAD_REQUEST && c->why.size > 0));
	protobuf_c_message_free_unpacked(message, NULL);
	return e;
}

static void take_body(struct copy *c, const ProtobufCMessageDescriptor *type, struct bytes body, size_t step)
{
	enum pieces_result result = PIECES_INCOMPLETE;
	struct pieces p = { 0 };
	struct piece piece;

	for (size_t at = 0; at < body.size && result == PIECES_INCOMPLETE; at += step) {
		pieces_add(&p, bytes_of(body.data + at, MIN(step, body.size - at)));
		while (
		    (result = pieces_next(&p, &piece)) == PIECES_READ && take_piece(c, type, piece) == ERR_OK)
			assert(piece.last || piece.fields.size > 0);
	}
	pieces_free(&p);
}

static void on_image_piece(void *load, struct bytes piece)
{
	enum err e = image_load_frames(load, piece);

	assert(e == ERR_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes input = bytes_of(data, size);
	struct table *table = mem_table_new(), *restored = mem_table_new();
	struct image_load *load = image_load_begin(restored, FEATURE_LEVEL_MOST);
	struct copy c = { .builder = builder_new(table), .revision = 10 };
	size_t step = 1 + (size_t)fuzz_byte(&input);
	uint64_t lease = 0, keys;
	enum err e;

	take_body(&c, &etcd__range_response__descriptor, fuzz_next(&input), step);
	take_body(&c, &etcd__watch_response__descriptor, input, step);
	while ((e = builder_next_missing_lease(c.builder, &lease)) == ERR_OK && lease != 0 &&
	       (e = copy_lease(&c, (int64_t)lease, 2)) == ERR_OK)
		;
	if (e == ERR_OK &&
	    (e = builder_write(c.builder, 1, (uint64_t)MAX(c.revision, c.needed), on_image_piece, load)) ==
		ERR_OK &&
	    (e = image_load_end(load)) == ERR_OK)
		e = table_count(restored, TABLE_KEYS, bytes_text(""), bytes_text(""), &keys);
	assert(e == ERR_OK && keys == builder_keys(c.builder));
	buf_free(&c.why);
	builder_free(c.builder);
	image_load_free(load);
	mem_table_free(table);
	mem_table_free(restored);
	return 0;
}
