#include "worker/http/frames.h"

#include "common/threshold.h"

/* To copy less costs no more than two further parts. */
#define LENT_BYTES_LEAST threshold(4096, 1)

void frames_lend(struct frames *f, struct bytes bytes)
{
	if (bytes.size < LENT_BYTES_LEAST || f->loan_count == FRAMES_LOANS_MAX) {
		buf_append(&f->all, bytes);
		return;
	}
	buf_reserve(&f->all, bytes.size);
	f->loans[f->loan_count++] = (struct frames_loan){ f->all.size, bytes };
	f->all.size += bytes.size;
}

void frames_recall(struct frames *f)
{
	for (size_t i = 0; i < f->loan_count; i++)
		memcpy(f->all.data + f->loans[i].at, f->loans[i].bytes.data, f->loans[i].bytes.size);
	f->loan_count = 0;
}

int frames_list(struct frames *f, struct iovec parts[FRAMES_PARTS_MAX])
{
	size_t from = 0;
	int count = 0;

	for (const struct frames_loan *l = f->loans; l < f->loans + f->loan_count; l++) {
		parts[count++] = (struct iovec){ f->all.data + from, l->at - from };
		parts[count++] = (struct iovec){ (void *)l->bytes.data, l->bytes.size };
		from = l->at + l->bytes.size;
	}
	if (from < f->all.size)
		parts[count++] = (struct iovec){ f->all.data + from, f->all.size - from };
	f->loan_count = 0;
	return count;
}
