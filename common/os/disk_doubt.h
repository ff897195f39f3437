#ifndef COMMON_OS_DISK_DOUBT_H
#define COMMON_OS_DISK_DOUBT_H

/*
 * ERR_DAMAGED stands for wrong bytes, which stay wrong, and for unreadable ones, which may come back. This flag tells them
 * apart (docs/decisions/0017). Like errno, it belongs to the thread. It is set when the device fails a read, and cleared by
 * whoever completes a piece of work.
 */
void disk_set_doubt(bool doubt);
bool disk_in_doubt(void);

#endif
