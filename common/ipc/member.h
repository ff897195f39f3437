#ifndef COMMON_IPC_MEMBER_H
#define COMMON_IPC_MEMBER_H

/* A requested change of the cluster's members. */

enum member_kind {
	MEMBER_ADD,
	MEMBER_REMOVE,
	MEMBER_RESERVE, /* etcd's MemberAdd: adds an unstarted member, whose node joins later */
	MEMBER_PROMOTE,
	MEMBER_UPDATE, /* its peer URLs */
};

/* Of all peer URLs of a member, with their commas. */
#define MEMBER_URLS_BYTES_MAX 512

#define WIRE_TABLE "common/ipc/member.def"
#define WIRE_PREFIX member
#include "common/wire_declare.h"

/* Takes the next URL from a list with commas, and leaves the rest in *urls. False at the end. */
bool member_urls_next(struct bytes *urls, struct bytes *url);
/* Do two such lists have a URL in common? */
bool member_urls_overlap(struct bytes a, struct bytes b);

/* [raft] priority of a member that sets none, or whose version has none. */
#define PRIORITY_DEFAULT 1

#endif
