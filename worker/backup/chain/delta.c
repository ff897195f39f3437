#include "worker/backup/chain/delta.h"

#include "common/crc.h"

#define WIRE_TABLE "worker/backup/chain/delta.def"
#define WIRE_PREFIX delta
#include "common/wire_define.h"

#define PAYLOAD_BYTES_MAX ((uint32_t)64 << 20) /* as much as a message between processes has */

struct chain_text delta_inner_name(struct backup_history h, struct chain_file f)
{
	f.is_encrypted = false;
	h.within[0] = '\0';
	return chain_file_name(h, &f);
}

void delta_put_head(struct buf *to, struct backup_history h, const struct chain_file *f,
    uint32_t previous_tag, struct kv_hash hash)
{
	const struct chain_text name = delta_inner_name(h, *f);

	delta_head_put(to,
	    &(struct delta_head){ DELTA_FORMAT, bytes_text(name.text), previous_tag, hash.high, hash.low });
}

void delta_put_frame(struct buf *to, uint32_t *crc, struct bytes payload)
{
	assert(payload.size > 0 && payload.size <= PAYLOAD_BYTES_MAX);
	*crc = crc32c(*crc, payload);
	wire_put_u32(to, (uint32_t)payload.size);
	wire_put_u32(to, *crc);
	buf_append(to, payload);
}

enum err delta_take_frame(struct bytes *from, uint32_t *crc, struct bytes *payload)
{
	struct reader r = reader_of(*from);
	const uint32_t size = wire_get_u32(&r), expected = wire_get_u32(&r);

	if (!r.bad && (size == 0 || size > PAYLOAD_BYTES_MAX))
		return ERR_DAMAGED;
	*payload = wire_get_raw(&r, size);
	if (r.bad)
		return ERR_NOT_FOUND;
	*crc = crc32c(*crc, *payload);
	*from = bytes_of(r.at, r.left);
	return *crc == expected ? ERR_OK : ERR_DAMAGED;
}
