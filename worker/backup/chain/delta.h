#ifndef WORKER_BACKUP_CHAIN_DELTA_H
#define WORKER_BACKUP_CHAIN_DELTA_H

#include "worker/backup/chain/names.h"
#include "worker/kv/kv.h"

/*
 * The content of a delta: frames {size u32, CRC-32C u32, payload}, in which each CRC continues the one before. The first has the
 * head, and each other one a list of entries (wire_put_entries()). So a reader applies nothing that it has not checked.
 */
#define DELTA_FORMAT 1

#define WIRE_TABLE "worker/backup/chain/delta.def"
#define WIRE_PREFIX delta
#include "common/wire_declare.h"

/* Returns the name that the head has. It stays valid if somebody encrypts or decrypts the file, or moves its history. */
struct chain_text delta_inner_name(struct backup_history h, struct chain_file f);
/* Appends the payload of the first frame. */
void delta_put_head(struct buf *to, struct backup_history h, const struct chain_file *f,
    uint32_t previous_tag, struct kv_hash hash);

/* *crc begins as 0. */
void delta_put_frame(struct buf *to, uint32_t *crc, struct bytes payload);
/* Moves *from past its first frame. ERR_NOT_FOUND: that is not whole yet. ERR_DAMAGED. */
enum err delta_take_frame(struct bytes *from, uint32_t *crc, struct bytes *payload);

#endif
