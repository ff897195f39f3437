#include "tests/sim/model_trial.h"

/* The users' keys are few and short, so only the step's limit ends a page. */

/* Returns the folder at this depth that holds the key. Empty: there is none. */
static struct bytes folder_at_depth(const struct kv_step *s, struct bytes key, uint64_t depth)
{
	struct kv_step below = *s;

	for (; depth > 0 && below.key.size > 0; depth--)
		below.key = model_folder(&below, key);
	return below.key;
}

static struct kv_usage sum_of_folder(
    const struct kv_record *page, size_t count, struct bytes name, uint64_t depth)
{
	struct kv_usage sum = { .name = name, .depth = (uint8_t)depth };

	for (size_t i = 0; i < count; i++) {
		sum.keys += bytes_begins(page[i].key, name);
		sum.bytes += bytes_begins(page[i].key, name) ? model_bytes_of(&page[i]) : 0;
	}
	return sum;
}

/* A folder comes with its last key. Returns their number. */
static uint64_t put_model_folders(
    const struct kv_step *s, const struct kv_record *page, size_t count, struct buf *records)
{
	uint64_t folders = 0;

	for (size_t i = 0; i < count; i++)
		for (uint64_t depth = s->number; depth > 0; depth--) {
			const struct kv_usage sum =
			    sum_of_folder(page, count, folder_at_depth(s, page[i].key, depth), depth);

			if (sum.name.size == 0 || (i + 1 < count && bytes_begins(page[i + 1].key, sum.name)))
				continue;
			kv_usage_put(records, &sum);
			folders++;
		}
	return folders;
}

/* Takes the first of the largest remaining keys, again and again. */
static void put_model_largest(struct kv_record *page, size_t count, struct buf *records)
{
	for (size_t told = 0; told < count && told < KV_USAGE_LARGEST; told++) {
		struct kv_record *largest = page;

		for (size_t i = 1; i < count; i++)
			largest = model_bytes_of(&page[i]) > model_bytes_of(largest) ? &page[i] : largest;
		kv_usage_put(records,
		    &(struct kv_usage){ .name = largest->key, .keys = 1, .bytes = model_bytes_of(largest) });
		largest->version = 0;
	}
}

void model_usage_page(const struct kv_step *s, struct kv_record *list, size_t count,
    struct kv_step_result *said, struct buf *records)
{
	struct kv_usage sum;

	for (; count > 0 && bytes_compare(list->key, s->after) <= 0; count--)
		list++;
	said->more = s->limit > 0 && count > s->limit;
	count = said->more ? s->limit : count;
	said->count = put_model_folders(s, list, count, records);
	sum = sum_of_folder(list, count, s->key, 0);
	sum.name = count > 0 ? list[count - 1].key : (struct bytes){ NULL, 0 };
	kv_usage_put(records, &sum);
	put_model_largest(list, count, records);
}
