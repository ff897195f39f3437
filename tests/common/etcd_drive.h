#ifndef TESTS_COMMON_ETCD_DRIVE_H
#define TESTS_COMMON_ETCD_DRIVE_H

#include "worker/api/etcd/served.h"

/* Runs etcd's unary methods on a state machine in memory. It asserts that each of their operations is valid. */
struct etcd_drive {
	struct table *table;
	struct kv *kv;
	struct kv_changes *changes;
	struct operation op; /* the last one; `why` has the text of a failure */
	struct buf out; /* the last response */
	unsigned operations; /* of the last call */
	unsigned parts; /* how many of its answers came after the response's size was announced */
	size_t most_appended; /* to the response, for one answer */
	size_t most_bytes; /* the most that it has had in memory, if each part leaves at once */

	/* The test may set these. */
	struct status_node status;
	struct bytes authority;
	size_t room;
	void (*between)(
	    void); /* called before each operation of a call but the first; it may drive the same state */
};

void etcd_drive_start(struct etcd_drive *d);
void etcd_drive_stop(struct etcd_drive *d);
enum grpc_code etcd_drive_call(struct etcd_drive *d, const struct unary *method, struct bytes request);
/* Applies one entry with this encoded txn. */
void etcd_drive_write(struct etcd_drive *d, struct bytes txn, struct buf *result);

#endif
