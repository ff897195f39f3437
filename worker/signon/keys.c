#include "worker/signon/keys.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>

#include "worker/signon/jwt.h"

#define RSA_BYTES_LEAST 256 /* RFC 7518 §3.3 */
#define RSA_BYTES_MAX 1024
#define RSA_EXPONENT_BYTES_MAX 4
#define POINT_UNCOMPRESSED 4

static const struct algorithm {
	const char *name;
	enum key_type type;
	int padding;
	const char *digest;
} algorithms[] = {
	{ "RS256", KEY_RSA, RSA_PKCS1_PADDING, "SHA256" },
	{ "RS384", KEY_RSA, RSA_PKCS1_PADDING, "SHA384" },
	{ "RS512", KEY_RSA, RSA_PKCS1_PADDING, "SHA512" },
	{ "PS256", KEY_RSA, RSA_PKCS1_PSS_PADDING, "SHA256" },
	{ "PS384", KEY_RSA, RSA_PKCS1_PSS_PADDING, "SHA384" },
	{ "PS512", KEY_RSA, RSA_PKCS1_PSS_PADDING, "SHA512" },
	{ "ES256", KEY_P256, 0, "SHA256" },
	{ "ES384", KEY_P384, 0, "SHA384" },
	{ "ES512", KEY_P521, 0, "SHA512" },
	{ "EdDSA", KEY_ED25519, 0, NULL },
	{ "Ed25519", KEY_ED25519, 0, NULL },
};

static const struct key_kind {
	const char *kty, *curve; /* as in a JWK */
	const char *family; /* as OpenSSL calls it */
	size_t coordinate_bytes;
} key_kinds[] = {
	[KEY_RSA] = { "RSA", NULL, "RSA", 0 },
	[KEY_P256] = { "EC", "P-256", "EC", 32 },
	[KEY_P384] = { "EC", "P-384", "EC", 48 },
	[KEY_P521] = { "EC", "P-521", "EC", 66 },
	[KEY_ED25519] = { "OKP", "Ed25519", "ED25519", 32 },
};

const struct algorithm *algorithm_find(struct bytes name)
{
	for (size_t i = 0; i < countof(algorithms); i++)
		if (bytes_equal(name, bytes_text(algorithms[i].name)))
			return &algorithms[i];
	return NULL;
}

bool key_fits(const struct signon_key *k, const struct algorithm *a)
{
	return a != NULL && k->type == a->type &&
	       (k->algorithm.size == 0 || algorithm_find(k->algorithm) == a);
}

/* --- signatures --- */

/* NULL: OpenSSL does not take it, as a point that is not on its curve. */
static EVP_PKEY *load_public_key(const struct signon_key *k)
{
	const struct key_kind *kind = &key_kinds[k->type];
	EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, kind->family, NULL);
	OSSL_PARAM_BLD *build = OSSL_PARAM_BLD_new();
	BIGNUM *n = BN_bin2bn(k->material.data, (int)k->material.size, NULL);
	BIGNUM *e = BN_bin2bn(k->exponent.data, (int)k->exponent.size, NULL);
	OSSL_PARAM *parameters = NULL;
	EVP_PKEY *key = NULL;
	bool good = context != NULL && build != NULL && n != NULL && e != NULL;

	/* With an exponent of 1, anybody could sign. */
	if (k->type == KEY_RSA)
		good = good && BN_is_odd(e) && !BN_is_one(e) &&
		       OSSL_PARAM_BLD_push_BN(build, OSSL_PKEY_PARAM_RSA_N, n) &&
		       OSSL_PARAM_BLD_push_BN(build, OSSL_PKEY_PARAM_RSA_E, e);
	else
		good = good &&
		       OSSL_PARAM_BLD_push_octet_string(
			   build, OSSL_PKEY_PARAM_PUB_KEY, k->material.data, k->material.size) &&
		       (k->type == KEY_ED25519 || OSSL_PARAM_BLD_push_utf8_string(
						      build, OSSL_PKEY_PARAM_GROUP_NAME, kind->curve, 0));
	if (good && (parameters = OSSL_PARAM_BLD_to_param(build)) != NULL &&
	    EVP_PKEY_fromdata_init(context) == 1)
		EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, parameters);
	OSSL_PARAM_free(parameters);
	BN_free(e);
	BN_free(n);
	OSSL_PARAM_BLD_free(build);
	EVP_PKEY_CTX_free(context);
	ERR_clear_error();
	return key;
}

/* A JWS has the two numbers side by side (RFC 7518 §3.4), and OpenSSL wants DER. *der stays NULL for a wrong size. */
static size_t encode_ecdsa_signature(struct bytes raw, size_t half, uint8_t **der)
{
	ECDSA_SIG *pair = raw.size == 2 * half ? ECDSA_SIG_new() : NULL;
	int size = 0;

	if (pair != NULL && ECDSA_SIG_set0(pair, BN_bin2bn(raw.data, (int)half, NULL),
				BN_bin2bn(raw.data + half, (int)half, NULL)) == 1)
		size = i2d_ECDSA_SIG(pair, der);
	ECDSA_SIG_free(pair);
	return size > 0 ? (size_t)size : 0;
}

bool key_verifies(
    const struct signon_key *k, const struct algorithm *a, struct bytes message, struct bytes signature)
{
	EVP_PKEY *key = load_public_key(k);
	EVP_MD_CTX *digest = EVP_MD_CTX_new();
	EVP_PKEY_CTX *context = NULL;
	uint8_t *der = NULL;
	bool good;

	assert(key_fits(k, a));
	if (k->type != KEY_RSA && k->type != KEY_ED25519) {
		signature.size = encode_ecdsa_signature(signature, key_kinds[k->type].coordinate_bytes, &der);
		signature.data = der;
	}
	good = key != NULL && digest != NULL && signature.size > 0 &&
	       EVP_DigestVerifyInit_ex(digest, &context, a->digest, NULL, NULL, key, NULL) == 1 &&
	       (a->padding == 0 || EVP_PKEY_CTX_set_rsa_padding(context, a->padding) == 1) &&
	       EVP_DigestVerify(digest, signature.data, signature.size, message.data, message.size) == 1;
	OPENSSL_free(der);
	EVP_MD_CTX_free(digest);
	EVP_PKEY_free(key);
	ERR_clear_error();
	return good;
}

/* --- reading keys --- */

/* Returns false if the key is unusable. */
static bool put_public_key(struct signon_key k, struct buf *out)
{
	const bool has_sane_size =
	    k.material.size <= RSA_BYTES_MAX && k.exponent.size <= RSA_EXPONENT_BYTES_MAX;
	EVP_PKEY *key = has_sane_size ? load_public_key(&k) : NULL;
	uint8_t digest[EVP_MAX_MD_SIZE];
	const bool is_usable =
	    key != NULL && (k.algorithm.size == 0 || key_fits(&k, algorithm_find(k.algorithm))) &&
	    EVP_Q_digest(NULL, "SHA256", NULL, k.material.data, k.material.size, digest, NULL) == 1;

	if (is_usable) {
		k.fingerprint = wire_load_u64(digest);
		signon_key_put(out, &k);
	}
	EVP_PKEY_free(key);
	return is_usable;
}

/* Some issuers write a zero before a modulus, or pad their base64, or drop the zeros before a coordinate. `size` 0: any. */
static bool take_key_number(const json_t *jwk, const char *name, size_t size, struct buf *to)
{
	struct bytes text = jwt_text(jwk, name), number;
	struct buf decoded = { 0 };
	bool good;

	while (text.size > 0 && text.data[text.size - 1] == '=')
		text.size--;
	good = text.size > 0 && jwt_decode_base64(text, &decoded);
	for (number = buf_bytes(&decoded); number.size > size && number.data[0] == 0;)
		number = bytes_from(number, 1);
	good = good && (size == 0 || number.size <= size);
	if (good && size > number.size)
		buf_extend(to, size - number.size);
	buf_append(to, number);
	buf_free(&decoded);
	return good;
}

static bool is_key_for_signatures(const json_t *jwk)
{
	const json_t *operations = json_object_get(jwk, "key_ops");
	bool verifies = operations == NULL;

	for (size_t i = 0; i < json_array_size(operations); i++) {
		const char *operation = json_string_value(json_array_get(operations, i));

		verifies |= operation != NULL && strcmp(operation, "verify") == 0;
	}
	return verifies &&
	       (json_object_get(jwk, "use") == NULL || bytes_equal(jwt_text(jwk, "use"), bytes_text("sig")));
}

static bool take_jwk_of_type(const json_t *jwk, enum key_type type, struct buf *out)
{
	const struct key_kind *kind = &key_kinds[type];
	struct buf material = { 0 }, exponent = { 0 };
	bool good = bytes_equal(jwt_text(jwk, "kty"), bytes_text(kind->kty)) &&
		    (kind->curve == NULL || bytes_equal(jwt_text(jwk, "crv"), bytes_text(kind->curve)));

	if (type == KEY_RSA) {
		good = good && take_key_number(jwk, "n", 0, &material) && material.size >= RSA_BYTES_LEAST &&
		       take_key_number(jwk, "e", 0, &exponent);
	} else if (type == KEY_ED25519) {
		good = good && jwt_decode_base64(jwt_text(jwk, "x"), &material);
	} else {
		wire_put_u8(&material, POINT_UNCOMPRESSED);
		good = good && take_key_number(jwk, "x", kind->coordinate_bytes, &material) &&
		       take_key_number(jwk, "y", kind->coordinate_bytes, &material);
	}
	good =
	    good && put_public_key((struct signon_key){ (uint8_t)type, jwt_text(jwk, "kid"),
				       jwt_text(jwk, "alg"), buf_bytes(&material), buf_bytes(&exponent), 0 },
			out);
	buf_free(&material);
	buf_free(&exponent);
	return good;
}

const char *keys_from_set(const json_t *set, struct buf *out, size_t *count)
{
	const json_t *keys = json_object_get(set, "keys");

	*count = 0;
	if (!json_is_array(keys))
		return "is not a JWKS, which is a JSON object with a list \"keys\"";
	if (json_array_size(keys) > KEYS_MAX)
		return "has more than 100 keys, the limit";
	for (size_t i = 0; i < json_array_size(keys); i++) {
		const json_t *jwk = json_array_get(keys, i);

		/* Whoever can read such a key can sign with it. */
		if (json_object_get(jwk, "d") != NULL || json_object_get(jwk, "k") != NULL)
			return "has a private or a shared key, but only public keys belong there";
		for (enum key_type type = KEY_RSA; type <= KEY_ED25519 && is_key_for_signatures(jwk); type++)
			*count += take_jwk_of_type(jwk, type, out);
	}
	return NULL;
}

/* --- PEM --- */

static X509 *read_next_certificate(BIO *pem)
{
	return PEM_read_bio_X509(pem, NULL, NULL, "");
}

static EVP_PKEY *read_pem_public_key(struct bytes pem)
{
	BIO *text = BIO_new_mem_buf(pem.data, (int)pem.size);
	EVP_PKEY *key = text != NULL ? PEM_read_bio_PUBKEY(text, NULL, NULL, "") : NULL;
	X509 *certificate =
	    key == NULL && text != NULL && BIO_reset(text) == 1 ? read_next_certificate(text) : NULL;

	if (certificate != NULL)
		key = X509_get_pubkey(certificate);
	X509_free(certificate);
	BIO_free(text);
	return key;
}

static struct bytes export_key_number(const EVP_PKEY *key, const char *name, struct buf *room)
{
	BIGNUM *number = NULL;

	if (EVP_PKEY_get_bn_param(key, name, &number) == 1)
		room->size = (size_t)BN_bn2bin(number, buf_reserve(room, (size_t)BN_num_bytes(number) + 1));
	BN_free(number);
	return buf_bytes(room);
}

bool keys_from_pem(struct bytes pem, struct bytes algorithm, struct buf *out)
{
	const struct algorithm *a = algorithm_find(algorithm);
	EVP_PKEY *key = a != NULL && pem.size > 0 ? read_pem_public_key(pem) : NULL;
	struct buf material = { 0 }, exponent = { 0 };
	struct signon_key k = { .algorithm = algorithm };
	bool good = key != NULL && EVP_PKEY_is_a(key, key_kinds[a->type].family);

	if (good && a->type == KEY_RSA) {
		k.material = export_key_number(key, OSSL_PKEY_PARAM_RSA_N, &material);
		k.exponent = export_key_number(key, OSSL_PKEY_PARAM_RSA_E, &exponent);
	} else if (good) {
		good = EVP_PKEY_get_octet_string_param(key, OSSL_PKEY_PARAM_PUB_KEY,
			   buf_reserve(&material, RSA_BYTES_MAX), RSA_BYTES_MAX, &material.size) == 1;
		k.type = (uint8_t)a->type;
		k.material = buf_bytes(&material);
	}
	good = good && put_public_key(k, out);
	buf_free(&material);
	buf_free(&exponent);
	EVP_PKEY_free(key);
	ERR_clear_error();
	return good;
}

bool keys_are_certificates(struct bytes pem)
{
	const struct bytes begin = bytes_text("-----BEGIN ");
	BIO *text = pem.size > 0 ? BIO_new_mem_buf(pem.data, (int)pem.size) : NULL;
	size_t blocks = 0, certificates = 0;

	for (size_t at = 0; at < pem.size; at++)
		blocks += bytes_begins(bytes_from(pem, at), begin);
	for (X509 *one; text != NULL && (one = read_next_certificate(text)) != NULL; certificates++)
		X509_free(one);
	BIO_free(text);
	ERR_clear_error();
	return certificates > 0 && certificates == blocks;
}
