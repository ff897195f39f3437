#define _GNU_SOURCE
#include "ctl/data/key_pattern.h"

#include <stdlib.h>

static void begin_pattern_part(struct key_pattern *p)
{
	p->parts = xreallocarray(p->parts, p->count + 1, sizeof(*p->parts));
	p->parts[p->count] = (struct buf){ 0 };
	buf_reserve(&p->parts[p->count++], 1);
}

static int compare_key_patterns(const void *a, const void *b)
{
	return bytes_compare(buf_bytes(((const struct key_pattern *)a)->parts),
	    buf_bytes(((const struct key_pattern *)b)->parts));
}

bool key_patterns_add(struct key_patterns *p, struct bytes text, bool is_prefix)
{
	struct key_pattern one = { 0 };
	bool has_bytes = false;

	begin_pattern_part(&one);
	for (size_t i = 0; i < text.size; i++) {
		if (text.data[i] == '*') {
			begin_pattern_part(&one);
			continue;
		}
		i += text.data[i] == '\\' && i + 1 < text.size &&
		     (text.data[i + 1] == '*' || text.data[i + 1] == '\\');
		buf_append(&one.parts[one.count - 1], bytes_of(text.data + i, 1));
		has_bytes = true;
	}
	if (is_prefix)
		begin_pattern_part(&one);
	p->list = xreallocarray(p->list, p->count + 1, sizeof(one));
	p->list[p->count++] = one;
	qsort(p->list, p->count, sizeof(one), compare_key_patterns);
	return has_bytes;
}

static bool matches_key_pattern(const struct key_pattern *p, struct bytes key)
{
	const struct bytes last = buf_bytes(&p->parts[p->count - 1]);
	size_t at = p->parts[0].size;

	if (!bytes_begins(key, buf_bytes(&p->parts[0])))
		return false;
	if (p->count == 1)
		return at == key.size;
	for (size_t i = 1; i + 1 < p->count; i++) {
		const uint8_t *found =
		    memmem(key.data + at, key.size - at, p->parts[i].data, p->parts[i].size);

		if (found == NULL)
			return false;
		at = (size_t)(found - key.data) + p->parts[i].size;
	}
	return bytes_ends(bytes_from(key, at), last);
}

bool key_patterns_match(const struct key_patterns *p, struct bytes key)
{
	for (size_t i = 0; i < p->count; i++)
		if (matches_key_pattern(&p->list[i], key))
			return true;
	return false;
}

bool key_patterns_next_prefix(const struct key_patterns *p, size_t *at, struct bytes *prefix)
{
	if (*at == p->count)
		return false;
	*prefix = buf_bytes(p->list[*at].parts);
	while (*at < p->count && bytes_begins(buf_bytes(p->list[*at].parts), *prefix))
		++*at;
	return true;
}

void key_patterns_free(struct key_patterns *p)
{
	for (size_t i = 0; i < p->count; i++) {
		for (size_t n = 0; n < p->list[i].count; n++)
			buf_free(&p->list[i].parts[n]);
		free(p->list[i].parts);
	}
	free(p->list);
}
