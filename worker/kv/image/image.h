#ifndef WORKER_KV_IMAGE_IMAGE_H
#define WORKER_KV_IMAGE_IMAGE_H

#include "worker/kv/kv.h"

/*
 * The state as of one index, as a stream of frames {size u32, CRC-32C u32, payload}. Each CRC continues the one before,
 * so a damaged, missing or misplaced frame is detected. HEAD comes first, then RECORDS in the order of tables and keys,
 * then END. An image leaves out TABLE_META, which belongs to one node. Followers and backup files get the same bytes.
 */

#define IMAGE_FRAME_BYTES (256 * 1024) /* about; a long record makes its frame longer */

/* --- writing an image --- */

struct image_scan;
/* Begins to scan the state as of kv's applied index, whatever is applied later. Before a key changes that the scan has
 * not reached, its old record is copied to `aside`. That is an empty scratch table, which is borrowed. A kv has one
 * scan at a time (asserted), and must outlive it. */
enum err image_scan_begin(struct image_scan **out, struct kv *kv, struct table *aside, uint64_t cluster);
uint64_t image_scan_index(const struct image_scan *s);
/* Appends at least one whole frame, and about bytes_max in all. Reads little more than that from the tables. *more
 * becomes false with the END frame. Returns the errors of both tables. An error of the scratch table, even one from an
 * earlier copy, is reported here and does the state no harm. If it orders a prefetch (values/prefetch.h), it may append
 * less, or nothing. */
enum err image_scan_read(struct image_scan *s, size_t bytes_max, struct buf *out, bool *more);
/* Call it before the first read, if image_scan_repeat() is to follow. The scan then also saves the old records of keys that it has passed. */
void image_scan_hold(struct image_scan *s);
/* After the END frame of a held scan: image_scan_read() goes on with frames of the records of these keys of TABLE_KEYS, in this order,
 * as the image had them. *more becomes false with the last one. Takes the list, which wire_put_bytes() has made. */
void image_scan_repeat(struct image_scan *s, struct buf keys);
/* Did image_scan_read() fail because of the scratch table? The state is sound then. */
bool image_scan_is_spoilt(const struct image_scan *s);
/* Has it come to its end, with records that do not add up to the state hash? The state is damaged then. */
bool image_scan_differs(const struct image_scan *s);
/* Accepts NULL. */
void image_scan_end(struct image_scan *s);

/* --- loading an image --- */

struct image_head {
	uint64_t term, index, time_ms, tokens, cluster;
	struct kv_hash hash;
	unsigned level; /* the feature level of the state */
	uint64_t revision;
};

/* Returns how many of these bytes are whole frames, for callers that read a file. Bytes that cannot begin a frame count
 * too, so that image_load_frames() sees them and says what is wrong. */
size_t image_frames_whole(struct bytes b);

struct image_load;
/* Begins to load an image into an empty table, which is borrowed. A state above feature level `level_most` is refused
 * with ERR_VERSION. If the table is NULL, the image is only checked. */
struct image_load *image_load_begin(struct table *t, unsigned level_most);
/* Loads whole frames, in order, and commits now and then. image_load_why() explains ERR_DAMAGED and ERR_VERSION; any
 * other error is the table's. After an error the load can only be freed. */
enum err image_load_frames(struct image_load *l, struct bytes frames);
/* Gets the head of the image. False if it has not come yet. */
bool image_load_head(const struct image_load *l, struct image_head *out);
/* Ends the load after the last frame. Compares the hash of all records with the head's (ERR_DAMAGED), writes kv_meta
 * and the mark for kv_is_image(), and commits. tables_adopt() makes it durable. */
enum err image_load_end(struct image_load *l);
/* Says which frame is damaged and how; "" if none is. Borrowed. */
const char *image_load_why(const struct image_load *l);
/* Accepts NULL. */
void image_load_free(struct image_load *l);

#endif
