#ifndef CTL_SETUP_NODE_CONF_H
#define CTL_SETUP_NODE_CONF_H

#include "ctl/setup/conf_text.h"

/*
 * The holdfast.conf of a node's folder, in two parts: the node's own lines, and a marked block with the copy of what all nodes share
 * (shared.h). Released versions of install and holdfastd read only this one file of a folder. A failure ends the process.
 */
struct node_conf {
	struct conf_text own;
	struct buf block; /* without its marks; empty: there is none */
	bool is_edited; /* somebody has changed that block */
};

struct node_conf node_conf_read(const char *folder);
void node_conf_free(struct node_conf *n);
/* Returns the options of the node's own lines, which the caller frees. Errors name the lines of the file. */
struct conf *node_conf_own_options(const char *folder);
/* Leaves a file untouched that has this content already. */
void node_conf_write(const struct node_conf *n, const char *folder);

/* A block also lists the files that were copied into the folder. */
void node_conf_put_file(struct buf *block, const char *name);
bool node_conf_has_file(const struct buf *block, const char *name);

#endif
