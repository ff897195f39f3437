#ifndef DAEMON_USER_H
#define DAEMON_USER_H

#include <sys/types.h>

/*
 * The user that the workers run as. If the supervisor is started as root, it stays root, binds the ports and creates
 * the directories. The workers, which handle data from strangers, run as [node] user without any privileges. If
 * another user starts the supervisor, all processes run as that user.
 */
struct user {
	bool drop; /* it is another user than this process has */
	uid_t uid;
	gid_t gid;
	/* With [etcd] process, the data directory, whose owner gets what root creates (common/os/owner.h). Else NULL. Never freed. */
	const char *etcd_data;
};

/* Finds the user by name. If the name is empty, or this process doesn't run as root, returns the process's own user.
 * Ends the process with 78 if there is no such user. If the user will change, this process drops its supplementary
 * groups. */
struct user user_find(const char *name);
/* The same for [node] user, with etcd_data. */
struct conf;
struct user user_of_node(const struct conf *c);

/* The name with the number in parentheses, or only the number if there is no name; for people. The caller frees it. */
char *user_name(uid_t uid);

/* Temporarily become this user, and return to root. Files below a directory that belongs to the user may only be
 * accessed like this: they may be links to any other file. */
void user_become(const struct user *u);
void user_return(const struct user *u);

/* For a child before exec: becomes the user for good, without capabilities. In all cases, the process can't gain
 * privileges by exec any more. Returns false and sets errno on errors. */
bool user_drop(const struct user *u);

#endif
