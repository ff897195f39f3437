#include "worker/kv/origin.h"

#define ORIGIN_FORMAT 1

static void put_point(struct buf *b, struct kv_point p)
{
	wire_put_u64(b, p.index);
	wire_put_u64(b, p.revision);
	wire_put_u64(b, p.digest);
}

static void get_point(struct reader *r, struct kv_point *p)
{
	p->index = wire_get_u64(r);
	p->revision = wire_get_u64(r);
	p->digest = wire_get_u64(r);
}

void kv_origin_put(struct buf *b, const struct kv_origin *o)
{
	wire_put_u8(b, ORIGIN_FORMAT);
	put_point(b, o->database);
	put_point(b, o->compacted);
	put_point(b, o->imported);
	wire_put_u64(b, o->overruled);
}

struct kv_origin kv_origin_of(struct bytes record)
{
	struct reader r = reader_of(record);
	const uint8_t format = wire_get_u8(&r);
	struct kv_origin o;

	get_point(&r, &o.database);
	get_point(&r, &o.compacted);
	get_point(&r, &o.imported);
	o.overruled = wire_get_u64(&r);
	return format == ORIGIN_FORMAT && !r.bad ? o : (struct kv_origin){ .overruled = 0 };
}
