#include "common/format/age_keys.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/text/encoding.h"
#include "common/text/text.h"

#define RECIPIENT_PREFIX "age"
#define IDENTITY_PREFIX "age-secret-key-"
/* In Bech32 (BIP 173) a symbol has five bits. */
#define KEY_SYMBOLS 52
#define CHECKSUM_SYMBOLS 6

static const char alphabet[] = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";

static uint32_t add_to_bech32_sum(uint32_t sum, unsigned symbol)
{
	static const uint32_t generator[] = { 0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3 };
	uint32_t next = (sum & 0x1ffffff) << 5 ^ symbol;

	for (unsigned i = 0; i < 5; i++)
		if ((sum >> (25 + i) & 1) != 0)
			next ^= generator[i];
	return next;
}

static uint32_t sum_bech32_prefix(const char *prefix)
{
	uint32_t sum = 1;

	for (const char *c = prefix; *c != '\0'; c++)
		sum = add_to_bech32_sum(sum, (unsigned)*c >> 5);
	sum = add_to_bech32_sum(sum, 0);
	for (const char *c = prefix; *c != '\0'; c++)
		sum = add_to_bech32_sum(sum, (unsigned)*c & 31);
	return sum;
}

static bool has_bech32_prefix(struct bytes word, const char *prefix)
{
	const size_t size = strlen(prefix);

	return word.size > size && text_is(bytes_of(word.data, size), prefix) && word.data[size] == '1';
}

static bool decode_bech32_key(struct bytes word, const char *prefix, uint8_t *key)
{
	const size_t start = strlen(prefix) + 1;
	uint32_t sum = sum_bech32_prefix(prefix), pending = 0;
	unsigned bits = 0;

	if (!has_bech32_prefix(word, prefix) || word.size != start + KEY_SYMBOLS + CHECKSUM_SYMBOLS)
		return false;
	for (size_t i = start; i < word.size; i++) {
		const char *symbol = memchr(alphabet, tolower(word.data[i]), sizeof(alphabet) - 1);

		if (symbol == NULL)
			return false;
		sum = add_to_bech32_sum(sum, (unsigned)(symbol - alphabet));
		if (i >= start + KEY_SYMBOLS)
			continue;
		pending = pending << 5 | (uint32_t)(symbol - alphabet);
		bits += 5;
		if (bits >= 8) {
			bits -= 8;
			*key++ = (uint8_t)(pending >> bits);
		}
	}
	return sum == 1;
}

static void put_bech32_key(struct buf *to, const char *prefix, const uint8_t *key)
{
	uint32_t sum = sum_bech32_prefix(prefix);

	buf_printf(to, "%s1", prefix);
	for (size_t bit = 0; bit < (size_t)KEY_SYMBOLS * 5; bit += 5) {
		const size_t at = bit / 8;
		const unsigned pair = (unsigned)key[at] << 8 | (at + 1 < AGE_KEY_BYTES ? key[at + 1] : 0);
		const unsigned symbol = pair >> (11 - bit % 8) & 31;

		sum = add_to_bech32_sum(sum, symbol);
		*buf_extend(to, 1) = (uint8_t)alphabet[symbol];
	}
	for (unsigned i = 0; i < CHECKSUM_SYMBOLS; i++)
		sum = add_to_bech32_sum(sum, 0);
	for (unsigned i = CHECKSUM_SYMBOLS; i-- > 0;)
		*buf_extend(to, 1) = (uint8_t)alphabet[(sum ^ 1) >> 5 * i & 31];
}

void age_put_recipient(struct buf *to, const uint8_t *key)
{
	put_bech32_key(to, RECIPIENT_PREFIX, key);
}

void age_put_identity(struct buf *to, const uint8_t *key)
{
	size_t at = to->size;

	put_bech32_key(to, IDENTITY_PREFIX, key);
	for (; at < to->size; at++)
		to->data[at] = (uint8_t)toupper(to->data[at]);
}

/* Returns what is wrong with the word, or NULL. */
static const char *add_age_key(struct age_keys *to, struct bytes word, const char *prefix)
{
	if (to->count == AGE_KEYS_MAX)
		return "is over the limit of 64 keys";
	if (decode_bech32_key(word, prefix, to->keys[to->count])) {
		to->count++;
		return NULL;
	}
	if (has_bech32_prefix(word, prefix))
		return "is mistyped or truncated, or is not an X25519 key";
	if (has_bech32_prefix(word, IDENTITY_PREFIX))
		return "is a secret key; age-keygen -y FILE prints its public key";
	if (has_bech32_prefix(word, RECIPIENT_PREFIX))
		return "is a public key; the secret one begins with AGE-SECRET-KEY-1";
	return "is not a key from age-keygen; SSH keys, plugins and passphrases are not supported";
}

static int compare_age_keys(const void *a, const void *b)
{
	return memcmp(a, b, AGE_KEY_BYTES);
}

bool age_parse_recipients(const char *list, struct age_keys *out, struct buf *why)
{
	out->count = 0;
	while (*list != '\0') {
		const size_t size = strcspn(list, ", \t");
		const struct bytes word = encoding_strip(bytes_of(list, size));
		const char *problem = word.size > 0 ? add_age_key(out, word, RECIPIENT_PREFIX) : NULL;

		if (problem != NULL) {
			buf_printf(why, "key %zu %s", out->count + 1, problem);
			return false;
		}
		list += size + (list[size] != '\0');
	}
	qsort(out->keys, out->count, AGE_KEY_BYTES, compare_age_keys);
	return true;
}

static bool parse_age_file(struct bytes file, const char *prefix, struct age_keys *out, struct buf *why)
{
	struct buf text = { 0 };
	bool good = encoding_read_lines(file, &text, why);
	unsigned number = 1;

	out->count = 0;
	for (const char *at = buf_text(&text); good && *at != '\0'; at += strcspn(at, "\n") + 1, number++) {
		const struct bytes word = encoding_strip(bytes_of(at, strcspn(at, "#\n")));
		const char *problem = word.size > 0 ? add_age_key(out, word, prefix) : NULL;

		good = problem == NULL;
		if (!good)
			buf_printf(why, "line %u %s", number, problem);
	}
	if (good && out->count == 0)
		buf_append_text(why, "it contains no key");
	buf_wipe(&text);
	buf_free(&text);
	return good && out->count > 0;
}

bool age_parse_identities(struct bytes file, struct age_keys *out, struct buf *why)
{
	return parse_age_file(file, IDENTITY_PREFIX, out, why);
}

bool age_parse_recipients_file(struct bytes file, struct age_keys *out, struct buf *why)
{
	return parse_age_file(file, RECIPIENT_PREFIX, out, why);
}

bool age_keys_contain(const struct age_keys *all, const uint8_t *key)
{
	for (size_t i = 0; i < all->count; i++)
		if (memcmp(all->keys[i], key, AGE_KEY_BYTES) == 0)
			return true;
	return false;
}
