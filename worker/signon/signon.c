#include "worker/signon/signon.h"

#define WIRE_TABLE "worker/signon/signon.def"
#define WIRE_PREFIX signon
#include "common/wire_define.h"

bool signon_next_signer(struct reader *list, struct signon_signer *signer, struct kv_issuer *issuer)
{
	struct reader r;

	if (list->left == 0 || !signon_signer_get(list, signer))
		return false;
	r = reader_of(signer->issuer);
	return kv_issuer_get(&r, issuer);
}

bool signon_next_key(struct reader *list, struct signon_key *key)
{
	return list->left > 0 && signon_key_get(list, key);
}

bool signon_find_report(struct bytes reports, struct bytes name, struct signon_report *out)
{
	for (struct reader r = reader_of(reports); r.left > 0 && signon_report_get(&r, out);)
		if (bytes_equal(out->name, name))
			return true;
	return false;
}
