#ifndef COMMON_IPC_PROMOTION_H
#define COMMON_IPC_PROMOTION_H

#include <stdbool.h>

/*
 * Where `holdfastd --promote` meets the standby: a socket in the data directory, which only its user and root can enter. The
 * client sends one byte, which is 1 for --force. The only reply is its exit status, and then a text. To hang up withdraws the request.
 */
#define PROMOTION_SOCKET "standby.sock"
#define PROMOTION_REPLY_BYTES_MAX 4096

/* Returns a socket that listens without blocking, or one that is connected. -1 sets errno. */
int promotion_open(const char *data, bool listens);

/* Parts of a standby's answer to clients, by which doctor knows it. */
#define STANDBY_TEXT "this node is a standby"
#define STANDBY_FAILURE_TEXT "; its log says why it cannot follow"

#endif
