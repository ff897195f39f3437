#include "ctl/setup/authorities.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/random.h"
#include "common/tls/tls.h"
#include "ctl/io/output.h"

const struct pair_names nodes_ca = { "ca.crt", "ca.key" };
const struct pair_names clients_ca = { "clients-ca.crt", "clients-ca.key" };

/* A certificate is valid from yesterday, because a machine's clock may be behind this one. */
static struct buf issue_until(struct tls_order order, time_t until)
{
	struct buf certificate = { 0 };

	order.organization = "Holdfast";
	order.from = time(NULL) - TLS_DAY_S;
	order.until = until;
	if (!tls_issue(&order, &certificate))
		quit(EXIT_FAILED, "OpenSSL cannot sign the certificate of %s", order.common_name);
	return certificate;
}

/* Some verifiers try only the first CA with the issuer's name, so no two CAs have the same. */
static void create_authority(const char *folder, const struct pair_names *ca, const char *whose, time_t until)
{
	SCOPED_TEXT name = xasprintf("Holdfast %s CA %016" PRIx64, whose, random_secret());
	SCOPED_BUF key = { 0 };
	struct buf certificate;

	tls_make_key(&key);
	certificate = issue_until(
	    (struct tls_order){ .purpose = PURPOSE_CA, .common_name = name, .key = buf_bytes(&key) }, until);
	files_write(folder, ca->key, buf_bytes(&key));
	files_write(folder, ca->certificate, buf_bytes(&certificate));
	buf_free(&certificate);
}

void authorities_create(const char *dir, const char *generation)
{
	const struct path folder = path_join(dir, generation);
	const struct path staged = files_stage(folder.text);
	const time_t current_end = certificate_end(path_join(dir, CA_CURRENT).text, nodes_ca.certificate);
	const time_t usual_end = time(NULL) + CA_DAYS * TLS_DAY_S;
	const time_t until = MAX(usual_end, current_end + 1);

	create_authority(staged.text, &nodes_ca, "nodes", until);
	create_authority(staged.text, &clients_ca, "clients", until);
	files_rename(staged.text, folder.text);
}

static struct buf read_authority(const char *folder, const struct pair_names *ca)
{
	if (certificate_end(folder, ca->certificate) == 0)
		quit(EXIT_FAILED,
		    "the CA certificate %s is missing or corrupt; restore it from your backup, or from a "
		    "node's directory",
		    path_join(folder, ca->certificate).text);
	return files_read_pem(folder, ca->certificate);
}

void authorities_require(const char *dir, const char *generation, const struct pair_names *ca)
{
	const struct path folder = path_join(dir, generation);
	SCOPED_BUF certificate = read_authority(folder.text, ca);
	SCOPED_BUF key = files_read_pem(folder.text, ca->key);

	if (!tls_is_key_of(buf_bytes(&key), buf_bytes(&certificate)))
		quit(EXIT_FAILED,
		    "the CA key %s is %s, so nothing can be signed. The cluster does not need it to run. "
		    "Restore it from your backup, or replace the CA: holdfastctl cert replace-ca --help",
		    path_join(folder.text, ca->key).text,
		    files_exist(folder.text, ca->key) ? "corrupt, encrypted or the key of another CA"
						      : "missing");
	if (certificate_end(folder.text, ca->certificate) <= time(NULL))
		quit(EXIT_FAILED,
		    "the CA %s has expired; check the clock, or replace the CA: holdfastctl cert replace-ca "
		    "--help",
		    path_join(folder.text, ca->certificate).text);
}

struct buf authorities_sign(const char *dir, const char *generation, const struct pair_names *ca,
    struct tls_order order, uint64_t days)
{
	const struct path folder = path_join(dir, generation);
	const time_t ca_end = certificate_end(folder.text, ca->certificate);
	const time_t wanted_end = time(NULL) + (time_t)days * TLS_DAY_S;
	SCOPED_BUF issuer = read_authority(folder.text, ca);
	SCOPED_BUF key = files_read_pem(folder.text, ca->key);

	if (wanted_end > ca_end && days < CA_DAYS)
		remark("the certificate of %s expires early, with its CA; see: holdfastctl cert replace-ca "
		       "--help",
		    order.common_name);
	order.issuer = buf_bytes(&issuer);
	order.issuer_key = buf_bytes(&key);
	return issue_until(order, MIN(wanted_end, ca_end));
}

struct buf authorities_bundle(const char *dir, const struct pair_names *ca)
{
	const char *other = files_exist(dir, CA_NEXT) ? CA_NEXT : CA_PREVIOUS;
	struct buf bundle = read_authority(path_join(dir, CA_CURRENT).text, ca);

	if (files_exist(dir, other)) {
		SCOPED_BUF second = read_authority(path_join(dir, other).text, ca);

		buf_append(&bundle, buf_bytes(&second));
	}
	return bundle;
}

bool certificate_is_signed(
    const char *folder, const char *name, const char *ca_folder, const struct pair_names *ca)
{
	SCOPED_BUF certificate = files_read_pem(folder, name);
	SCOPED_BUF trusted = files_read_pem(ca_folder, ca->certificate);

	return tls_is_signed_by(buf_bytes(&certificate), buf_bytes(&trusted));
}

time_t certificate_end(const char *folder, const char *name)
{
	struct conf_file file = { .content = files_read_pem(folder, name) };
	const time_t end = tls_validity(&file).until;

	buf_free(&file.content);
	return end;
}
