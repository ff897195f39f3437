#include "worker/kv/format/feature.h"

#include "worker/kv/kv.h"

static const char *const texts[] = {
	"",
#define FEATURE(level, text) [level] = text,
#include "worker/kv/format/features.def"
#undef FEATURE
};

_Static_assert(countof(texts) == FEATURE_LEVEL_MOST + 1, "the last row is the highest level");

const char *feature_text(unsigned level)
{
	return level <= FEATURE_LEVEL_MOST ? texts[level] : "";
}

/* Each limit, with the levels at which it has changed. To change one, add a case for a new level. Never edit what an
 * existing level gets: it says what the entries in existing logs mean. */
/* clang-format off */
#define FEATURE(level, text) [level] = { \
	.key_bytes = KV_KEY_BYTES_MAX, \
	.value_bytes = (level) < 2 ? 1024 * 1024 : (level) < 11 ? KV_VALUE_BYTES_MAX : KV_LARGE_VALUE_BYTES_MAX, \
	.content_type_bytes = KV_CONTENT_TYPE_BYTES_MAX, \
	.token_bytes = KV_TOKEN_BYTES_MAX, \
	.delete_keys = (level) < 6 ? KV_SMALL_DELETE_KEYS_MAX : KV_DELETE_KEYS_MAX, \
	.delete_bytes = (level) < 6 ? KV_SMALL_DELETE_BYTES_MAX : KV_DELETE_BYTES_MAX, \
	.page_keys = KV_PAGE_KEYS_MAX, \
	.page_bytes = KV_PAGE_BYTES_MAX, \
	.page_visit_bytes = (level) < 2 ? SIZE_MAX : KV_PAGE_VISIT_BYTES_MAX, \
	.txn_steps = KV_TXN_STEPS_MAX, \
	.txn_depth = (level) < 7 ? KV_SMALL_TXN_DEPTH_MAX : KV_TXN_DEPTH_MAX, \
	.txn_bytes = (level) < 11 ? KV_TXN_BYTES_MAX : KV_LARGE_TXN_BYTES_MAX, \
	.txn_visits = KV_TXN_VISITS_MAX, \
	.txn_visit_bytes = (level) < 2 ? SIZE_MAX : KV_TXN_VISIT_BYTES_MAX, \
	.result_bytes = KV_RESULT_BYTES_MAX, \
	.token_result_bytes = (level) < 2 ? SIZE_MAX : (level) < 5 ? 64 * 1024 : KV_TOKEN_RESULT_BYTES_MAX, \
	.tokens = KV_TOKENS_MAX, \
	.token_life_ms = KV_TOKEN_LIFE_MS, \
	.grant_ttl_ms = (level) < 7 ? KV_TTL_MS_MAX : KV_GRANT_TTL_MS_MAX, \
	.lease_keys = (level) < 7 ? KV_PART_KEYS_MAX : KV_LEASE_KEYS_MAX, \
},

static const struct kv_limits limits_by_level[] = {
	FEATURE(0, "")
#include "worker/kv/format/features.def"
};
#undef FEATURE
/* clang-format on */

const struct kv_limits *kv_limits(unsigned level)
{
	return &limits_by_level[level < FEATURE_LEVEL_MOST ? level : FEATURE_LEVEL_MOST];
}
