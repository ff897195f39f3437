#include <assert.h>

#include "tests/fuzz/common/fuzz.h"
#include "worker/kv/origin.h"
#include "worker/replica/base/takeover_proof.h"

/* What other members report of etcd's data. Two of them agree on whether they contradict each other, and no files are proven
 * that would be refused. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes input = bytes_of(data, size);
	struct takeover a = { .own.applied = fuzz_byte(&input) }, b = { .has_data = true };
	struct peer_takeover cluster = { .formed = 1, .own_cluster = 1 };
	struct buf text = { 0 };
	enum proof proof;

	b.own.applied = fuzz_byte(&input);
	b.committed.index = fuzz_byte(&input);
	cluster.moved = fuzz_byte(&input);
	a.own.outline = cluster.outline = fuzz_next(&input);
	b.own.outline = fuzz_next(&input);
	cluster.origin = fuzz_next(&input);
	assert(proof_find_doubt(&a, &b.own) == proof_find_doubt(&b, &a.own));
	proof = proof_judge(&b, &cluster);
	assert((proof == PROOF_CONTRADICTED) == (proof_find_doubt(&b, &cluster) != TAKEOVER_NO_DOUBT));
	assert(proof != PROOF_BEHIND || kv_origin_of(cluster.origin).imported.revision != 0);
	proof_describe_sides(&b, &cluster, &text);
	buf_free(&text);
	return 0;
}
