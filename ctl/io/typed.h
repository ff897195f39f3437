#ifndef CTL_IO_TYPED_H
#define CTL_IO_TYPED_H

/* Was this command typed at an interactive shell? A terminal alone does not say so: scripts get one from ssh -t and docker run -t. */
bool typed_by_person(void);

#endif
