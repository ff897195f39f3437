#ifndef TESTS_SIM_CHRONICLE_H
#define TESTS_SIM_CHRONICLE_H

#include "common/clock.h"
#include "worker/backup/chain/names.h"

/*
 * What has really happened in a disaster (disaster.h): each entry as the model has it, and each file that a shipper has written, with
 * its fate. The laws judge by this. Of the product it uses only the encodings of names and heartbeats.
 */
#define CHRONICLE_KEYS 4

struct universe;

/* The state after an entry. */
struct fact {
	uint64_t index, revision;
	uint64_t term, log_ms;
	uint64_t wall_ms; /* the leader's stamp; 0: it is no write */
	uint64_t clocks_ms; /* the latest time that any node's clock had shown when it was committed */
	struct instant at;
	uint64_t modified[CHRONICLE_KEYS]; /* 0: the key is absent */
	uint32_t checksums[CHRONICLE_KEYS]; /* of the values */
};

/* One log. The second era begins when the primary is restored, or when its disks are set back. */
struct era {
	struct fact *facts;
	size_t count;
	uint64_t shipped; /* the newest revision that the target could restore if it had lost nothing */
};

enum file_fate { FATE_WHOLE, FATE_CUT, FATE_EMPTIED, FATE_LOST, FATE_PRUNED };

struct known_file {
	struct chain_text name;
	struct backup_history history;
	struct chain_file file; /* of a heartbeat only `end`, up to which it calls the target complete */
	bool is_heartbeat;
	enum file_fate fate;
	size_t era;
	struct instant at; /* when it was written */
	int writer; /* the node's number */
};

struct chronicle {
	struct era eras[2];
	size_t era; /* the present one */
	uint64_t shared_index; /* both eras have the entries up to this one */
	uint64_t clocks_ms; /* the latest time that any node's clock has shown */
	struct known_file *files; /* in the order in which they were last written */
	size_t file_count;
};

/* What the target has of one history. */
struct held_history {
	struct backup_history history;
	const struct era *era; /* whose log it has; the later one, if it has both */
	bool has_two_logs; /* both eras have written entries of their own into it */
	uint64_t first; /* the index of the oldest whole base; 0: there is none */
	uint64_t first_ms, first_revision; /* its date and its revision */
	struct instant first_at; /* when it was written */
	uint64_t last; /* the newest index that can be restored */
	uint64_t told; /* the newest index of which a name or a whole heartbeat tells */
	uint64_t heartbeat_ms; /* 0: there is no whole one */
	bool has_bad_file; /* a base or a delta is cut, or is of another log */
	bool is_flawless; /* besides, each index from `first` to `told` can be restored */
	struct instant grown_at; /* when its last file was written */
};

void chronicle_fini(struct chronicle *c);
/* Call it after each event. */
void chronicle_follow(struct universe *u);
/* Call it when the model has gone back. `shared_index` is 0 for a restored cluster. */
void chronicle_begin_era(struct universe *u, uint64_t shared_index);
/* Returns the file, which is valid until the next one is written; or NULL if a harmed one is removed. */
const struct known_file *chronicle_note_file(struct universe *u, const char *name, bool is_written);

/* Static memory. */
struct bytes chronicle_key(size_t number);
/* Both return NULL if there is none. The second one returns the entry that has made the revision. */
const struct fact *era_at_index(const struct era *e, uint64_t index);
const struct fact *era_at_revision(const struct era *e, uint64_t revision);
const struct fact *era_last(const struct era *e);

/* Has it entries that the other era lacks? */
bool chronicle_is_unshared(const struct chronicle *c, const struct known_file *f);
bool known_file_is_base(const struct known_file *f);
bool known_file_is_there(const struct known_file *f);
struct held_history chronicle_held(const struct chronicle *c, struct backup_history h);
/* Do whole files lead to this index? */
bool chronicle_can_restore(const struct chronicle *c, const struct held_history *h, uint64_t index);
/* Does a whole delta have this entry? */
bool chronicle_has_entry(const struct chronicle *c, const struct held_history *h, uint64_t index);
/* The same, of the deltas that a search by time comes upon. */
bool chronicle_shows_entry(const struct chronicle *c, const struct held_history *h, uint64_t index);

#endif
