#ifndef LAUNCHER_MEMBER_DIR_H
#define LAUNCHER_MEMBER_DIR_H

/*
 * etcd's data directory. The node's own lies at MEMBER_DIR_NODE below it, because installers copy and remove only member/.
 *
 * On a directory without its WAL, etcd would start empty under the same ids, and take writes. So member/wal has a file
 * that etcd takes for its WAL and cannot read.
 */
#define MEMBER_DIR_NODE "member/holdfast"

/* Creates the directory and that file, durably. Ends the process and changes nothing if etcd has written there. */
void member_dir_claim(const char *path);

#endif
