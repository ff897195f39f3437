#ifndef COMMON_IPC_PROMOTION_H
#define COMMON_IPC_PROMOTION_H

/*
 * Where `holdfastd --promote` meets the standby: a socket in the data directory, which only its user and root can enter. The
 * client sends a byte that is 1 for --force, and may add one that is 1 if it understands news. A reply is a byte and a text. That byte is
 * PROMOTION_NEWS while the request waits, and at last the exit status. To hang up withdraws the request.
 */
#define PROMOTION_SOCKET "standby.sock"
#define PROMOTION_NEWS 255
#define PROMOTION_REPLY_BYTES_MAX 4096

/* Returns a socket that listens without blocking, or one that is connected. -1 sets errno. */
int promotion_open(const char *data, bool listens);

/* Parts of a standby's answer to clients, by which doctor knows it. */
#define STANDBY_TEXT "this node is a standby"
#define STANDBY_FAILURE_TEXT "; its log says why it cannot follow"

#endif
