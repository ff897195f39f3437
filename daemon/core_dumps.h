#ifndef DAEMON_CORE_DUMPS_H
#define DAEMON_CORE_DUMPS_H

/* Keeps the memory of this process and of its later children out of core dumps. Call it before any key is read. */
void core_dumps_forbid(void);

#endif
