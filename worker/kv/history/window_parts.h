#ifndef WORKER_KV_HISTORY_WINDOW_PARTS_H
#define WORKER_KV_HISTORY_WINDOW_PARTS_H

#include "worker/kv/history/archive.h"
#include "worker/kv/history/recent.h"

/* The window as window.c and window_read.c see it. Unless the archive is empty, its last revision is the base of `recent`. */
struct window {
	struct recent *recent;
	struct archive *archive; /* a read changes its cache, and drops what it finds damaged */
	uint64_t limit;
	uint64_t committed; /* the last revision that may be archived */
	uint64_t tried; /* `committed` as of the last draft that had too little for a segment */
	uint64_t floor; /* of window_raise_floor() */
	uint64_t blanked; /* the revision that window_purge() has kept; 0: none */
};

#endif
