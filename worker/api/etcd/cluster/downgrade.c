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

static enum grpc_code parse_downgrade(struct unary_call *c, const void *message)
{
	const Etcd__DowngradeRequest *request = message;
	const struct bytes version = proto_bytes(request->version);

	if (request->action == ETCD__DOWNGRADE_ACTION__CANCEL)
		return etcd_fail(&c->op->why, ETCD_NO_DOWNGRADE);
	if (!is_downgrade_target(version))
		return etcd_fail(&c->op->why, ETCD_DOWNGRADE_FORMAT);
	if (!bytes_equal(version, bytes_text(EARLIER_MINOR)) &&
	    !bytes_begins(version, bytes_text(EARLIER_MINOR ".")))
		return etcd_fail(&c->op->why, ETCD_DOWNGRADE_TARGET);
	return etcd_fail_with(&c->op->why, GRPC_FAILED_PRECONDITION,
	    "etcd " EARLIER_MINOR
	    " cannot read the files of this cluster; restore a snapshot with its etcdutl, as "
	    "docs/move/FROM-ETCD.md says");
}

const struct unary etcd_downgrade = { &etcd__downgrade_request__descriptor, parse_downgrade, NULL,
	{ ERR_OK } };
