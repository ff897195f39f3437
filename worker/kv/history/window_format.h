#ifndef WORKER_KV_HISTORY_WINDOW_FORMAT_H
#define WORKER_KV_HISTORY_WINDOW_FORMAT_H

#include "common/wire.h"

/* The revisions and changes of the window, as window.def encodes them. */

/* Numbers are on disk: never reused. */
enum window_change_kind { WINDOW_PUT = 0, WINDOW_DELETE = 1, WINDOW_LOCK = 2 };

#define WIRE_TABLE "worker/kv/history/window.def"
#define WIRE_PREFIX window
#include "common/wire_declare.h"

/* Returns the first of these encoded changes, which must be well-formed. It borrows from them. */
struct window_change window_first_change(struct bytes changes);

#endif
