#ifndef WORKER_API_PAGER_H
#define WORKER_API_PAGER_H

#include "worker/api/dialect.h"

/*
 * The state machine answers a list in pages, so that a long one does not hold up the writes. The lists of etcd's and Consul's APIs
 * have no pages. A pager repeats one step from page to page, and its caller makes one response of the records:
 *
 *	pager_init()
 *	do {
 *		pager_ask(), and a flight
 *		pager_receive(), then pager_next_*() until that returns false
 *	} while (page.more);
 *
 * All pages of keys (STEP_RANGE, STEP_LIST_FOLDER) show one revision: that of the step, or else that of the first page. Leases and
 * sessions have no past, so each of their pages shows the present. Any other reading step is a list of one page.
 *
 * The caller streams the records, or reserves room for them (call.h).
 */
struct pager {
	struct kv_step step; /* its bytes lie in `names`; the caller may change its limit between pages */
	enum read_level level; /* the caller may change it before a first page */
	struct buf names;

	uint64_t revision; /* of the node that gave the first page; 0: no page has come */
	/* The next page begins behind this key, or above this lease. Valid once all records of a page have been read. */
	struct buf after;
	uint64_t after_lease;

	/* These borrow from the last answer. */
	struct kv_step_result page;
	struct reader records; /* those of the page that have not been read */
	uint64_t leases_read;
};

/* Copies the step, with its `key`, `to` and `value`. */
void pager_init(struct pager *p, const struct kv_step *step, enum read_level level);
void pager_fini(struct pager *p);
/* Forgets the position and the revision, so the next page is a first one again. */
void pager_rewind(struct pager *p);
/* Keeps the position, but the next page shows what this node has now. */
void pager_follow_present(struct pager *p);

/* Makes the cleared `op` the read of the next page. `extra` is a further step for the same read, or NULL. */
void pager_ask(const struct pager *p, const struct kv_step *extra, struct operation *op);
/* Receives the result of that read, which has no error. Returns the result of `extra`, or a zeroed one. */
struct kv_step_result pager_receive(struct pager *p, const struct kv_result *result);
/* Has this read failed because the node has dropped the revision of the first page? Then a new list may well succeed. This is
 * never so if the step names its own revision. */
bool pager_has_lost_revision(const struct pager *p, const struct answer *a);

/* Each of these reads the next record of the page, and borrows it. False: the page is over. They skip the record that only
 * marks the end of a page. With KV_SIZES a value has its size, but no data. */
bool pager_next_key(struct pager *p, struct kv_record *out);
bool pager_next_session(struct pager *p, struct kv_session *out);
/* For STEP_LIST_LEASES with KV_KEYS_ONLY. */
bool pager_next_lease(struct pager *p, struct kv_lease_end *out);

#endif
