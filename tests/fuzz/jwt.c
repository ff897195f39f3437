/*
 * The input is a token, which nobody has signed. It is also the claims of a token that is signed, a JWKS, an issuer, and a URL.
 */
#define _GNU_SOURCE
#include <assert.h>
#include <openssl/err.h>
#include <openssl/evp.h>

#include "common/text/base64.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/signon/issuer_json.h"
#include "worker/signon/issuer_url.h"
#include "worker/signon/jwt.h"
#include "worker/signon/keys.h"
#include "worker/signon/verdict.h"

#define NOW_MS 1000000
#define ED25519_BYTES 32

static EVP_PKEY *private_key;
static struct buf signers;

static void add_signer(struct kv_issuer is, struct bytes keys)
{
	struct buf encoded = { 0 };

	kv_issuer_put(&encoded, &is);
	signon_signer_put(&signers, &(struct signon_signer){ buf_bytes(&encoded), 1, keys });
	buf_free(&encoded);
}

static void make_signers(void)
{
	uint8_t public[ED25519_BYTES];
	size_t size = sizeof(public);
	struct buf keys = { 0 }, rules = { 0 };

	private_key = EVP_PKEY_new_raw_private_key(
	    EVP_PKEY_ED25519, NULL, (const uint8_t[ED25519_BYTES]){ 7 }, ED25519_BYTES);
	EVP_PKEY_get_raw_public_key(private_key, public, &size);
	signon_key_put(&keys, &(struct signon_key){ KEY_ED25519, .material = bytes_of(public, size) });
	kv_rule_put(&rules,
	    &(struct kv_rule){ bytes_text("{\"groups\":\"ops\",\"k\":{\"n\":1}}"), bytes_text("p"), 7 });
	add_signer((struct kv_issuer){ 0 }, buf_bytes(&keys));
	add_signer((struct kv_issuer){ bytes_text("corp"), 1, bytes_text("u"), bytes_text("a"),
		       bytes_text("sub"), .rules = buf_bytes(&rules) },
	    buf_bytes(&keys));
	buf_free(&keys);
	buf_free(&rules);
}

static void put_base64url(struct buf *to, struct bytes data)
{
	size_t at = to->size;

	text_put_base64(to, data);
	while (to->size > at && to->data[to->size - 1] == '=')
		to->size--;
	for (; at < to->size; at++)
		to->data[at] = to->data[at] == '+' ? '-' : to->data[at] == '/' ? '_' : to->data[at];
}

static void sign_claims(struct bytes claims, struct buf *token)
{
	EVP_MD_CTX *context = EVP_MD_CTX_new();
	uint8_t signature[2 * ED25519_BYTES];
	size_t size = sizeof(signature);

	put_base64url(token, bytes_text("{\"alg\":\"EdDSA\"}"));
	buf_append_text(token, ".");
	put_base64url(token, claims);
	EVP_DigestSignInit(context, NULL, NULL, NULL, private_key);
	EVP_DigestSign(context, signature, &size, token->data, token->size);
	buf_append_text(token, ".");
	put_base64url(token, bytes_of(signature, size));
	EVP_MD_CTX_free(context);
}

static void check_signed_claims(struct bytes text, const json_t *claims)
{
	struct verdict v = { 0 };
	struct buf token = { 0 };
	struct kv_bearer bearer;
	struct kv_person person;

	sign_claims(text, &token);
	verdict_reach(&v, buf_bytes(&signers), buf_bytes(&token), NOW_MS);
	assert((v.kind == JWT_ACCEPTED) == (v.why.size == 0) && v.kind != JWT_NEEDS_KEYS);
	assert((v.kind == JWT_ACCEPTED) == kv_credential_bearer(blob_bytes(v.credential), &bearer, &person));
	if (v.kind == JWT_ACCEPTED) {
		const bool is_etcds = person.issuer.size == 0;

		assert(bearer.expires_ms > NOW_MS && bearer.principal == (is_etcds ? 0 : 7));
		assert(bytes_equal(person.name, jwt_text(claims, is_etcds ? "username" : "sub")));
		assert(person.name.size <= KV_USER_NAME_BYTES_MAX &&
		       memchr(person.name.data, 0, person.name.size) == NULL);
		assert(is_etcds || (memmem(text.data, text.size, "ops", 3) != NULL ||
				       memchr(text.data, '\\', text.size) != NULL));
		assert(verdict_review(buf_bytes(&signers), blob_bytes(v.credential)) == VERDICT_HOLDS);
	}
	verdict_fini(&v);
	buf_free(&token);
}

static void check_key_set(const json_t *set)
{
	struct buf keys = { 0 };
	struct signon_key key;
	size_t count;

	keys_from_set(set, &keys, &count);
	for (struct reader r = reader_of(buf_bytes(&keys)); signon_next_key(&r, &key); count--)
		if (key_fits(&key, algorithm_find(bytes_text("ES256"))))
			assert(!key_verifies(&key, algorithm_find(bytes_text("ES256")), key.material,
			    bytes_of((uint8_t[64]){ 0 }, 64)));
	assert(count == 0);
	buf_free(&keys);
}

/* What was taken can be put back as it is shown. */
static void check_issuer(json_t *object)
{
	struct buf first = { 0 }, second = { 0 }, why = { 0 };
	const bool is_taken = issuer_from_json(object, &first, &why);
	struct reader r = reader_of(buf_bytes(&first));
	struct kv_issuer is;

	assert(is_taken == (why.size == 0));
	if (is_taken && kv_issuer_get(&r, &is)) {
		json_t *shown = issuer_to_json(&is);

		assert(issuer_from_json(shown, &second, &why) &&
		       bytes_equal(buf_bytes(&first), buf_bytes(&second)));
		json_decref(shown);
	}
	buf_free(&first);
	buf_free(&second);
	buf_free(&why);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes input = bytes_of(data, size), origin = issuer_url_origin(input);
	json_t *object = jwt_parse_object(input);
	struct verdict v = { 0 };

	if (private_key == NULL)
		make_signers();
	verdict_reach(&v, buf_bytes(&signers), input, NOW_MS);
	assert(v.kind != JWT_ACCEPTED && v.kind != JWT_UNWANTED && v.credential == NULL);
	verdict_fini(&v);
	check_signed_claims(input, object);
	check_key_set(object);
	check_issuer(object);
	for (size_t i = 0; i < origin.size; i++)
		assert(strchr(" ;,'\"@\\", origin.data[i]) == NULL);
	assert(issuer_url_judge(input) != URL_HTTPS || bytes_begins(input, bytes_text("https://")));
	assert(ERR_peek_error() == 0);
	json_decref(object);
	return 0;
}
