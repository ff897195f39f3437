#ifndef COMMON_FORMAT_ETCD_PROOF_H
#define COMMON_FORMAT_ETCD_PROOF_H

/* How etcd's files on a node compare with the import. These are the values of holdfast_etcd_leftover_proof. */
enum proof {
	PROOF_NO_FILES,
	PROOF_PROVEN, /* the cluster has imported these keys at this revision */
	PROOF_BEHIND, /* the member had not applied all that was imported, and has nothing else */
	PROOF_NOT_COMPARABLE,
	PROOF_CONTRADICTED,
	PROOF_PENDING,
};

#endif
