#ifndef WORKER_STORE_STATE_DIR_H
#define WORKER_STORE_STATE_DIR_H

#include <stdint.h>

#include "common/err.h"

/* The directories of states, DATA/state.N, and the link DATA/state, which names the one in force. Errors are logged. */

#define STATE_DIR_LINK "state"
#define STATE_DIR_NONE UINT64_MAX

/* Finds the number of the state in force; STATE_DIR_NONE: there is no link. ERR_DAMAGED: it does not name the directory
 * of a state. */
enum err state_dir_find(const char *data_dir, uint64_t *number);
/* True for exactly state.N. */
bool state_dir_number(const char *name, uint64_t *number);
/* Returns the path of the directory with this number, which the caller frees. */
char *state_dir_path(const char *data_dir, uint64_t number);
/* Makes the directory, durably. Raises *number past those that have files of a state. */
enum err state_dir_make(const char *data_dir, uint64_t *number);
/* Makes the link name this state, durably. The state itself must be durable already. */
enum err state_dir_link(const char *data_dir, uint64_t number);
/* Is this the name of one of a state's files? Others in its directory belong to the operator. */
bool state_dir_owns(const char *name);
/* Removes the files of a state, and then the directory if it is empty. */
enum err state_dir_remove(const char *data_dir, uint64_t number);
enum err state_dir_remove_path(char *path);
/* Finds the state in a data directory without a link: the number of the only complete state, which was in force or
 * about to be. STATE_DIR_NONE: there is none. ERR_DAMAGED: there are several. */
enum err state_dir_guess(const char *data_dir, uint64_t *number);
/* Removes all states but this one, and an unfinished link. */
enum err state_dir_sweep(const char *data_dir, uint64_t number);
/* Appends -SUFFIX to the names of all directories and then of the link, durably. ERR_NOT_FOUND: there is nothing to
 * rename. */
enum err state_dir_set_aside(const char *data_dir, const char *suffix);

#endif
