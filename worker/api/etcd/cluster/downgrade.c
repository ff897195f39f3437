#include <stdlib.h>

#include "worker/api/etcd/served.h"

/* The method Downgrade. It prepares etcd's files for the minor version before, and no etcd reads Holdfast's. So it always fails. */

#define EARLIER_MINOR "3.5"

/* MAJOR.MINOR or MAJOR.MINOR.PATCH. */
static bool is_downgrade_target(struct bytes version)
{
	size_t dots = 0;

	for (size_t i = 0; i < version.size; i++)
		if (version.data[i] == '.' && i > 0 && i + 1 < version.size && version.data[i - 1] != '.')
			dots++;
		else if (version.data[i] < '0' || version.data[i] > '9')
			return false;
	return dots == 1 || dots == 2;
}

/* The error that an admin gets. */
enum downgrade_fault {
	DOWNGRADE_NOT_BEGUN,
	DOWNGRADE_MALFORMED,
	DOWNGRADE_NOT_EARLIER,
	DOWNGRADE_UNREADABLE
};

static enum downgrade_fault find_downgrade_fault(const Etcd__DowngradeRequest *request)
{
	const struct bytes version = proto_bytes(request->version);

	if (request->action == ETCD__DOWNGRADE_ACTION__CANCEL)
		return DOWNGRADE_NOT_BEGUN;
	if (!is_downgrade_target(version))
		return DOWNGRADE_MALFORMED;
	if (!bytes_equal(version, bytes_text(EARLIER_MINOR)) &&
	    !bytes_begins(version, bytes_text(EARLIER_MINOR ".")))
		return DOWNGRADE_NOT_EARLIER;
	return DOWNGRADE_UNREADABLE;
}

/* etcd asks for the rights first. So this reads something that only an admin may read. */
static enum grpc_code parse_downgrade(struct unary_call *c, const void *request)
{
	enum downgrade_fault *fault = xmalloc(sizeof(*fault));

	*fault = find_downgrade_fault(request);
	c->state = fault;
	c->free_state = free;
	operation_of_step(c->op, REQUEST_READ, &(struct kv_step){ .kind = STEP_LIST_PRINCIPALS, .limit = 1 });
	c->op->level = LEVEL_STALE;
	return GRPC_OK;
}

static enum grpc_code render_downgrade(struct unary_call *c, const struct answer *a)
{
	(void)a;
	switch (*(const enum downgrade_fault *)c->state) {
	case DOWNGRADE_NOT_BEGUN:
		return etcd_fail(&c->op->why, ETCD_NO_DOWNGRADE);
	case DOWNGRADE_MALFORMED:
		return etcd_fail(&c->op->why, ETCD_DOWNGRADE_FORMAT);
	case DOWNGRADE_NOT_EARLIER:
		return etcd_fail(&c->op->why, ETCD_DOWNGRADE_TARGET);
	case DOWNGRADE_UNREADABLE:
		break;
	}
	return etcd_fail_with(&c->op->why, GRPC_FAILED_PRECONDITION,
	    "etcd " EARLIER_MINOR
	    " cannot read the files of this cluster; restore a snapshot with its etcdutl, as "
	    "docs/move/FROM-ETCD.md says");
}

const struct unary etcd_downgrade = { &etcd__downgrade_request__descriptor, parse_downgrade, render_downgrade,
	{ ERR_OK } };
