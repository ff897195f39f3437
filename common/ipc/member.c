#include "common/ipc/member.h"

#include <string.h>

#define WIRE_TABLE "common/ipc/member.def"
#define WIRE_PREFIX member
#include "common/wire_define.h"

bool member_urls_next(struct bytes *urls, struct bytes *url)
{
	const uint8_t *comma;

	if (urls->size == 0)
		return false;
	comma = memchr(urls->data, ',', urls->size);
	*url = comma == NULL ? *urls : bytes_of(urls->data, (size_t)(comma - urls->data));
	*urls = comma == NULL ? (struct bytes){ 0 } : bytes_of(comma + 1, urls->size - url->size - 1);
	return true;
}

bool member_urls_overlap(struct bytes a, struct bytes b)
{
	struct bytes one, other;

	while (member_urls_next(&a, &one))
		for (struct bytes rest = b; member_urls_next(&rest, &other);)
			if (bytes_equal(one, other))
				return true;
	return false;
}
