#include "worker/kv/feature.h"

#include "worker/kv/kv.h"

static const char *const texts[] = {
	"",
#define FEATURE(level, text) [level] = text,
#include "worker/kv/features.def"
#undef FEATURE
};

_Static_assert(
    sizeof(texts) / sizeof(texts[0]) == FEATURE_LEVEL_MOST + 1, "the last row is the highest level");

const char *feature_text(unsigned level)
{
	return level <= FEATURE_LEVEL_MOST ? texts[level] : "";
}

/* To change a limit, add a row for a new level. Never edit an existing row: it says what the entries in existing logs
 * mean. */
static const struct {
	unsigned level;
	struct kv_limits limits;
} rows[] = {
	{ 0,
	    {
		.key_bytes = KV_KEY_BYTES_MAX,
		.value_bytes = 1024 * 1024,
		.content_type_bytes = KV_CONTENT_TYPE_BYTES_MAX,
		.token_bytes = KV_TOKEN_BYTES_MAX,
		.delete_keys = KV_SMALL_DELETE_KEYS_MAX,
		.delete_bytes = KV_SMALL_DELETE_BYTES_MAX,
		.page_keys = KV_PAGE_KEYS_MAX,
		.page_bytes = KV_PAGE_BYTES_MAX,
		.page_visit_bytes = SIZE_MAX,
		.txn_steps = KV_TXN_STEPS_MAX,
		.txn_depth = KV_SMALL_TXN_DEPTH_MAX,
		.txn_visits = KV_TXN_VISITS_MAX,
		.txn_visit_bytes = SIZE_MAX,
		.result_bytes = KV_RESULT_BYTES_MAX,
		.token_result_bytes = SIZE_MAX,
		.tokens = KV_TOKENS_MAX,
		.token_life_ms = KV_TOKEN_LIFE_MS,
		.grant_ttl_ms = KV_TTL_MS_MAX,
		.lease_keys = KV_PART_KEYS_MAX,
	    } },
	{ 2,
	    {
		.key_bytes = KV_KEY_BYTES_MAX,
		.value_bytes = KV_VALUE_BYTES_MAX,
		.content_type_bytes = KV_CONTENT_TYPE_BYTES_MAX,
		.token_bytes = KV_TOKEN_BYTES_MAX,
		.delete_keys = KV_SMALL_DELETE_KEYS_MAX,
		.delete_bytes = KV_SMALL_DELETE_BYTES_MAX,
		.page_keys = KV_PAGE_KEYS_MAX,
		.page_bytes = KV_PAGE_BYTES_MAX,
		.page_visit_bytes = KV_PAGE_VISIT_BYTES_MAX,
		.txn_steps = KV_TXN_STEPS_MAX,
		.txn_depth = KV_SMALL_TXN_DEPTH_MAX,
		.txn_visits = KV_TXN_VISITS_MAX,
		.txn_visit_bytes = KV_TXN_VISIT_BYTES_MAX,
		.result_bytes = KV_RESULT_BYTES_MAX,
		.token_result_bytes = 64 * 1024,
		.tokens = KV_TOKENS_MAX,
		.token_life_ms = KV_TOKEN_LIFE_MS,
		.grant_ttl_ms = KV_TTL_MS_MAX,
		.lease_keys = KV_PART_KEYS_MAX,
	    } },
	{ 5,
	    {
		.key_bytes = KV_KEY_BYTES_MAX,
		.value_bytes = KV_VALUE_BYTES_MAX,
		.content_type_bytes = KV_CONTENT_TYPE_BYTES_MAX,
		.token_bytes = KV_TOKEN_BYTES_MAX,
		.delete_keys = KV_SMALL_DELETE_KEYS_MAX,
		.delete_bytes = KV_SMALL_DELETE_BYTES_MAX,
		.page_keys = KV_PAGE_KEYS_MAX,
		.page_bytes = KV_PAGE_BYTES_MAX,
		.page_visit_bytes = KV_PAGE_VISIT_BYTES_MAX,
		.txn_steps = KV_TXN_STEPS_MAX,
		.txn_depth = KV_SMALL_TXN_DEPTH_MAX,
		.txn_visits = KV_TXN_VISITS_MAX,
		.txn_visit_bytes = KV_TXN_VISIT_BYTES_MAX,
		.result_bytes = KV_RESULT_BYTES_MAX,
		.token_result_bytes = KV_TOKEN_RESULT_BYTES_MAX,
		.tokens = KV_TOKENS_MAX,
		.token_life_ms = KV_TOKEN_LIFE_MS,
		.grant_ttl_ms = KV_TTL_MS_MAX,
		.lease_keys = KV_PART_KEYS_MAX,
	    } },
	{ 6,
	    {
		.key_bytes = KV_KEY_BYTES_MAX,
		.value_bytes = KV_VALUE_BYTES_MAX,
		.content_type_bytes = KV_CONTENT_TYPE_BYTES_MAX,
		.token_bytes = KV_TOKEN_BYTES_MAX,
		.delete_keys = KV_DELETE_KEYS_MAX,
		.delete_bytes = KV_DELETE_BYTES_MAX,
		.page_keys = KV_PAGE_KEYS_MAX,
		.page_bytes = KV_PAGE_BYTES_MAX,
		.page_visit_bytes = KV_PAGE_VISIT_BYTES_MAX,
		.txn_steps = KV_TXN_STEPS_MAX,
		.txn_depth = KV_SMALL_TXN_DEPTH_MAX,
		.txn_visits = KV_TXN_VISITS_MAX,
		.txn_visit_bytes = KV_TXN_VISIT_BYTES_MAX,
		.result_bytes = KV_RESULT_BYTES_MAX,
		.token_result_bytes = KV_TOKEN_RESULT_BYTES_MAX,
		.tokens = KV_TOKENS_MAX,
		.token_life_ms = KV_TOKEN_LIFE_MS,
		.grant_ttl_ms = KV_TTL_MS_MAX,
		.lease_keys = KV_PART_KEYS_MAX,
	    } },
	{ 7,
	    {
		.key_bytes = KV_KEY_BYTES_MAX,
		.value_bytes = KV_VALUE_BYTES_MAX,
		.content_type_bytes = KV_CONTENT_TYPE_BYTES_MAX,
		.token_bytes = KV_TOKEN_BYTES_MAX,
		.delete_keys = KV_DELETE_KEYS_MAX,
		.delete_bytes = KV_DELETE_BYTES_MAX,
		.page_keys = KV_PAGE_KEYS_MAX,
		.page_bytes = KV_PAGE_BYTES_MAX,
		.page_visit_bytes = KV_PAGE_VISIT_BYTES_MAX,
		.txn_steps = KV_TXN_STEPS_MAX,
		.txn_depth = KV_TXN_DEPTH_MAX,
		.txn_visits = KV_TXN_VISITS_MAX,
		.txn_visit_bytes = KV_TXN_VISIT_BYTES_MAX,
		.result_bytes = KV_RESULT_BYTES_MAX,
		.token_result_bytes = KV_TOKEN_RESULT_BYTES_MAX,
		.tokens = KV_TOKENS_MAX,
		.token_life_ms = KV_TOKEN_LIFE_MS,
		.grant_ttl_ms = KV_GRANT_TTL_MS_MAX,
		.lease_keys = KV_LEASE_KEYS_MAX,
	    } },
};

const struct kv_limits *kv_limits(unsigned level)
{
	size_t i = sizeof(rows) / sizeof(rows[0]) - 1;

	while (rows[i].level > level)
		i--;
	return &rows[i].limits;
}
