#ifndef CTL_SETUP_FOLDERS_H
#define CTL_SETUP_FOLDERS_H

#include "ctl/setup/kit.h"

/* The folders of a kit's holders. Each has all that its holder needs, and works wherever it is copied. A failure ends the process. */

/* `founds` is as for templates_write(). A node that is added later enters the lists of the other folders too. */
void folder_create(const struct kit *k, const struct holder *h, bool founds);
/* Writes a certificate from this generation of CAs into a folder. The key stays if its old certificate is of the same CA. */
void folder_certify(const struct kit *k, const struct holder *h, const char *folder, const char *generation);
/* The same for a holder's own folder and the current CAs. It says if --days changes the lifetime. */
void folder_renew(const struct kit *k, const struct holder *h);
/* Has the current CA signed the holder's certificate? */
bool folder_is_current(const struct kit *k, const struct holder *h);
/* Gives all folders the present CAs, lists of nodes, and shared options and files. */
void folders_refresh(const struct kit *k);

/* Prints the commands that bring a node's folder to its machine. With NULL, those of all nodes. */
void folders_print_installation(const struct kit *k, const struct holder *only);

#endif
