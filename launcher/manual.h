#ifndef LAUNCHER_MANUAL_H
#define LAUNCHER_MANUAL_H

/* Prints what the flag h, help, version or manual asks for. Returns false for any other name. */
bool manual_print_for_flag(const char *name);

#endif
