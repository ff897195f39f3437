#ifndef COMMON_IPC_IPC_LINK_H
#define COMMON_IPC_IPC_LINK_H

#include "common/err.h"
#include "common/os/loop.h"
#include "common/mem.h"

/*
 * One end of a byte stream between two processes: an nng_stream of NNG at an ipc:// address. Only for ipc_stream.c.
 *
 * A link listens or dials. It has one connection at a time, and goes on listening or dialing when that has ended. In
 * the meantime other peers wait in the kernel's queue. A peer of another user is refused.
 *
 * In each direction at most one operation is in progress. NNG's threads call only one function here, which notes that
 * an operation is done and wakes the loop. Everything else happens in the loop. That is the way through NNG's
 * documented interface. With some versions of NNG, most bytes take a shortcut instead (ipc_shortcut.h).
 */
struct ipc_link;

struct ipc_link_events {
	/* There is a connection. */
	void (*up)(void *arg);
	/* `size` bytes, at least one, have arrived for ipc_link_receive(). Return false to end the connection. */
	bool (*received)(void *arg, size_t size);
	/* `size` bytes, at least one, of the data for ipc_link_send_rest() were sent. The data is no longer borrowed. */
	void (*sent)(void *arg, size_t size);
	/* The connection has ended, and operations in progress with it. All data from the peer was received before. */
	void (*down)(void *arg);
};

/* The longest path for a socket's address. */
#define IPC_LINK_PATH_BYTES_MAX 100

/* Listens at the path (see ipc_listen()). Here and below, the events are borrowed until the link is closed. */
enum err ipc_link_listen(
    struct ipc_link **out, struct loop *l, const char *path, const struct ipc_link_events *events, void *arg);
/* Dials the path, in the loop. */
enum err ipc_link_dial(
    struct ipc_link **out, struct loop *l, const char *path, const struct ipc_link_events *events, void *arg);
/* Accepts NULL. Calls no event, and must not be called from one. May wait briefly for NNG's threads. */
void ipc_link_close(struct ipc_link *k);

/* The following functions need a connection. */

/* Receives up to `size` bytes. Borrows the memory until `received` or `down`. Call it from `up`, and from
 * each `received` that returns true. */
void ipc_link_receive(struct ipc_link *k, uint8_t *into, size_t size);
/* Sends what can be sent at once, without waking another thread; returns the number of bytes. Without the shortcut that
 * is always 0. So it is on errors: the end of the connection is then received. Not to be called while
 * ipc_link_send_rest() is in progress. */
size_t ipc_link_send(struct ipc_link *k, struct bytes what);
/* Sends at least one byte when there is space. Borrows the data until `sent` or `down`. */
void ipc_link_send_rest(struct ipc_link *k, struct bytes what);
/* Ends the connection and calls `down`. Not to be called from an event. */
void ipc_link_hang_up(struct ipc_link *k);

#endif
