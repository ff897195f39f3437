#ifndef COMMON_ROPE_H
#define COMMON_ROPE_H

#include "common/buf.h"

/* Bytes of which the large parts stay in their blobs, so that they need not be copied on their way. A rope borrows all of it. */
struct rope {
	struct bytes text; /* the other parts */
	const struct rope_loan {
		size_t at; /* the blob belongs before this offset of the text; ascending */
		struct blob *blob;
	} *loans;
	size_t loan_count;
};

/* `loans` is an array of struct rope_loan. */
static inline struct rope rope_of(struct bytes text, struct bytes loans)
{
	return (struct rope){ text, (const void *)loans.data, loans.size / sizeof(struct rope_loan) };
}

static inline size_t rope_size(struct rope r)
{
	size_t size = r.text.size;

	for (size_t i = 0; i < r.loan_count; i++)
		size += r.loans[i].blob->size;
	return size;
}

/* Appends the `size` bytes that follow the first `skip`. */
static inline void rope_copy(struct rope r, size_t skip, size_t size, struct buf *out)
{
	/* Even numbers are stretches of the text, and odd ones the loans between them. */
	for (size_t n = 0; size > 0; n++) {
		const size_t i = n / 2, from = i > 0 ? r.loans[i - 1].at : 0;
		const size_t to = i < r.loan_count ? r.loans[i].at : r.text.size;
		const struct bytes part =
		    n % 2 == 0 ? bytes_between(r.text, from, to) : blob_bytes(r.loans[i].blob);
		const size_t skipped = skip < part.size ? skip : part.size;
		const size_t taken = size < part.size - skipped ? size : part.size - skipped;

		buf_append(out, bytes_of(part.data + skipped, taken));
		skip -= skipped;
		size -= taken;
	}
}

#endif
