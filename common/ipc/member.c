#include "common/ipc/member.h"

#include <string.h>

#define WIRE_TABLE "common/ipc/member.def"
#define WIRE_PREFIX member
#include "common/wire_define.h"

bool member_urls_next(struct bytes *urls, struct bytes *url)
{
	if (urls->size == 0)
		return false;
	*url = bytes_cut(urls, ',');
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
