#ifndef COMMON_IPC_IPC_SHORTCUT_H
#define COMMON_IPC_IPC_SHORTCUT_H

#include "common/os/loop.h"
#include "common/mem.h"

/*
 * Moves the bytes of an NNG stream on the loop's thread, without waking NNG's threads (docs/decisions/0047). Only for
 * ipc_link.c, which works without it, too.
 *
 * It relies on what NNG does not document:
 *
 * - A stream is one socket of this process, and NNG does not read ahead from it.
 * - NNG tries an operation on the caller's thread first.
 * - Cancelling a finished operation keeps its result. That is not so in NNG 1.12.
 */
struct ipc_shortcut;

/* A path that begins so goes on with the descriptor of the socket's directory, and the socket's name. */
#define IPC_BY_DESCRIPTOR "/proc/self/fd/"
struct nng_stream;

/* Has the shortcut been tested with this result of nng_version()? It must not be used with any other. */
bool ipc_shortcut_is_tested(const char *version);

/* Borrows a stream that was accepted at `path`, or dialed to it. `on_readable` is called while there are bytes, or the
 * peer has gone. NULL if it has gone already, or if the stream's socket cannot be found, which is logged. */
struct ipc_shortcut *ipc_shortcut_open(struct loop *l, struct nng_stream *stream, const char *path,
    bool accepted, void (*on_readable)(void *arg), void *arg);
/* Call it before closing the stream. Accepts NULL. */
void ipc_shortcut_close(struct ipc_shortcut *s);

/* Both return NNG's result at once, and the number of bytes in *moved. NNG_ECANCELED means that the kernel could not
 * move a single byte. */
int ipc_shortcut_receive(struct ipc_shortcut *s, uint8_t *into, size_t size, size_t *moved);
int ipc_shortcut_send(struct ipc_shortcut *s, struct bytes what, size_t *moved);

#endif
