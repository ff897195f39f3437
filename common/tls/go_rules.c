#include "common/tls/go_rules.h"

#include <ctype.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/tls/go_names.h"

#define UNCOMPRESSED_POINT 4
#define SIGNATURE_BITS_LEAST 112

static bool is_plain_subject(const X509_NAME *subject)
{
	const unsigned long known = B_ASN1_PRINTABLESTRING | B_ASN1_UTF8STRING | B_ASN1_IA5STRING |
				    B_ASN1_T61STRING | B_ASN1_BMPSTRING | B_ASN1_NUMERICSTRING;

	for (int i = 0; i < X509_NAME_entry_count(subject); i++) {
		const ASN1_STRING *text = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i));
		const int type = ASN1_STRING_type(text);

		if ((ASN1_tag2bit(type) & known) == 0)
			return false;
		for (int at = 0; at < ASN1_STRING_length(text); at++) {
			const int c = ASN1_STRING_get0_data(text)[at];

			if ((type == V_ASN1_IA5STRING && !isascii(c)) ||
			    (type == V_ASN1_PRINTABLESTRING && !isalnum(c) &&
				(c == '\0' || strchr(" '()+,-./:=?*&", c) == NULL)))
				return false;
		}
	}
	return true;
}

static bool has_known_key(X509 *x)
{
	const EVP_PKEY *key = X509_get0_pubkey(x);
	char curve[32];

	if (key == NULL || !EVP_PKEY_is_a(key, "EC"))
		return key != NULL && (EVP_PKEY_is_a(key, "RSA") || EVP_PKEY_is_a(key, "ED25519"));
	return EVP_PKEY_get_group_name(key, curve, sizeof(curve), NULL) == 1 &&
	       ASN1_STRING_get0_data(X509_get0_pubkey_bitstr(x))[0] == UNCOMPRESSED_POINT &&
	       (strcmp(curve, SN_X9_62_prime256v1) == 0 || strcmp(curve, SN_secp224r1) == 0 ||
		   strcmp(curve, SN_secp384r1) == 0 || strcmp(curve, SN_secp521r1) == 0);
}

bool go_rules_can_parse(X509 *x)
{
	for (int i = 0; i < X509_get_ext_count(x); i++)
		if (X509_get_ext_by_OBJ(x, X509_EXTENSION_get_object(X509_get_ext(x, i)), i) >= 0)
			return false;
	return ASN1_STRING_type(X509_get0_serialNumber(x)) != V_ASN1_NEG_INTEGER && has_known_key(x) &&
	       is_plain_subject(X509_get_subject_name(x)) && go_names_inspect(x) != GO_NAMES_MALFORMED;
}

static bool has_unknown_critical_extension(const X509 *x)
{
	for (int i = -1; (i = X509_get_ext_by_critical(x, 1, i)) >= 0;)
		switch (OBJ_obj2nid(X509_EXTENSION_get_object(X509_get_ext(x, i)))) {
		case NID_key_usage:
		case NID_ext_key_usage:
		case NID_basic_constraints:
		case NID_subject_alt_name:
		case NID_name_constraints:
		case NID_crl_distribution_points:
		case NID_certificate_policies:
		case NID_policy_constraints:
		case NID_policy_mappings:
		case NID_inhibit_any_policy:
			break;
		default:
			return true;
		}
	return go_names_inspect(x) == GO_NAMES_UNKNOWN;
}

/* Go has the algorithms of TLS, without SHA-1. */
static bool has_known_signature(X509 *x)
{
	uint32_t flags;
	int bits;

	return X509_get_signature_info(x, NULL, NULL, &bits, &flags) == 1 &&
	       (flags & X509_SIG_INFO_TLS) != 0 && bits >= SIGNATURE_BITS_LEAST;
}

static int judge_authority(X509 *x, bool is_trusted, int authorities_below)
{
	const long most = X509_get_pathlen(x);

	if ((X509_get_extension_flags(x) & EXFLAG_CA) == 0 &&
	    !(is_trusted && X509_get_version(x) == X509_VERSION_1))
		return X509_V_ERR_INVALID_CA;
	if ((X509_get_key_usage(x) & KU_KEY_CERT_SIGN) == 0)
		return X509_V_ERR_KEYUSAGE_NO_CERTSIGN;
	return most >= 0 && authorities_below > most ? X509_V_ERR_PATH_LENGTH_EXCEEDED : X509_V_OK;
}

static int judge_in_path(X509 *const *path, int count, int i, bool is_server)
{
	X509 *x = path[i];
	int verdict = i < count - 1 ? judge_authority(x, i == 0, count - 2 - i) : X509_V_OK;

	if (!go_rules_can_parse(x) || (i > 0 && !has_known_signature(x)))
		return GO_RULES_UNSUPPORTED;
	if (has_unknown_critical_extension(x))
		return X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION;
	/* Without the extension, all bits are set. */
	if ((X509_get_extended_key_usage(x) & (XKU_ANYEKU | (is_server ? XKU_SSL_SERVER : XKU_SSL_CLIENT))) ==
	    0)
		return X509_V_ERR_INVALID_PURPOSE;
	for (int above = 0; verdict == X509_V_OK && above < i; above++)
		verdict = go_names_judge(x, path[above]);
	return verdict;
}

int go_rules_judge(X509 *const *path, int count, bool is_server)
{
	int verdict = X509_V_OK;

	for (int i = 0; verdict == X509_V_OK && i < count; i++)
		verdict = judge_in_path(path, count, i, is_server);
	for (int i = 1; verdict == X509_V_OK && i < count; i++)
		if (X509_get_ext_by_NID(path[i], NID_policy_constraints, -1) >= 0 ||
		    X509_get_ext_by_NID(path[i], NID_policy_mappings, -1) >= 0)
			verdict = GO_RULES_POLICIES;
	return verdict;
}
