#ifndef WORKER_API_ETCD_KEYS_RANGE_READ_H
#define WORKER_API_ETCD_KEYS_RANGE_READ_H

#include "worker/api/etcd/keys/ranked.h"
#include "worker/api/etcd/rpc/unary.h"

/*
 * Reads a Range in pages at one revision, and appends its response without the header (docs/decisions/0071). gRPC sends the size of
 * a message first, so a large one takes two passes: the first reads only the sizes of the values, and the second sends the records.
 *
 *	range_read_new(), range_read_ask()
 *	range_read_receive() for each answer, until the phase is RANGE_MEASURED
 *	range_read_send()
 *	range_read_receive() for each answer, until the call asks no more
 */
enum range_phase {
	RANGE_COLLECTING, /* the first pass, while the response may still be small: it reads whole records */
	RANGE_MEASURING, /* the rest of the first pass */
	RANGE_MEASURED,
	RANGE_SENDING,
};

/* A response up to this size is collected whole. */
#define RANGE_COLLECTED_BYTES ((size_t)1024 * 1024)

struct range_read {
	enum range_phase phase;
	struct pager pager;
	struct kv_selection selection;
	bool keys_only;
	bool
	    in_chunks; /* set by a caller that sends each page as a message: the order of keys then takes one pass */
	uint64_t limit; /* UINT64_MAX: none */
	bool names_revision; /* the step has one */
	uint64_t revision; /* at which the range is read; 0: that of the first page, which has not come */

	uint64_t count; /* of the keys in the range, as far as known */
	uint64_t admitted; /* records that have passed the filters */
	size_t collected; /* bytes that the first pass has appended */
	struct ranked ranked; /* the best records, unless the order is that of the keys */

	/* What the second pass has yet to append: */
	uint64_t records_left, bytes_left;
	/* In the order of keys it begins after the first of these keys, and ends with the second. */
	struct buf after_key, last_key;
	/* The revision was dropped during the second pass. That now reads the present, and fails if a record has changed. */
	bool reads_present;
};

/* `step` and `selection` are those of etcd_range_step(). With `defers`, nothing is appended before range_read_send(). */
struct range_read *range_read_new(const Etcd__RangeRequest *q, const struct kv_step *step,
    const struct kv_selection *selection, bool defers);
/* Takes a struct range_read, or NULL. */
void range_read_free(void *state);

/* Asks for the first page. */
void range_read_ask(struct range_read *l, struct unary_call *c);
/* Takes any answer. */
enum grpc_code range_read_receive(struct range_read *l, struct unary_call *c, const struct answer *a);
/* In RANGE_MEASURED: returns how many bytes are still to be appended. */
uint64_t range_read_rest(const struct range_read *l);
/* Begins the second pass. That may be over at once. */
void range_read_send(struct range_read *l, struct unary_call *c);
/* Returns the memory that it keeps. */
size_t range_read_held(const struct range_read *l);

#endif
