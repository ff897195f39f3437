#ifndef COMMON_OS_OWNER_H
#define COMMON_OS_OWNER_H

/*
 * Lets root work in another user's directory, so that this user can go on there afterwards. What the calling thread and its later
 * threads create belongs to the owner, and they keep root's access to all files. Without root's capabilities nothing changes.
 */

/* For the owner of this directory, or of its parent if it does not exist yet. */
void owner_create_for(const char *directory);
void owner_create_for_self(void);

#endif
