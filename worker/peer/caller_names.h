#ifndef WORKER_PEER_CALLER_NAMES_H
#define WORKER_PEER_CALLER_NAMES_H

#include "common/os/loop.h"
#include "worker/peer/hello.h"

/*
 * Asks the resolver whether a certificate belongs to the address of its caller, by etcd's rule. One of its DNS names must have
 * that address, or the address must have one of those names. A wildcard counts only in the second way.
 *
 * No connection waits for the resolver. A call starts the lookups and is refused. Their result admits one later call from the same
 * address with the same names.
 */
struct caller_names;
struct x509_st;

struct caller_names *caller_names_new(struct loop *l);
void caller_names_free(struct caller_names *all);

/* `from` is IP:PORT. Returns HELLO_WELCOME, HELLO_UNRESOLVED at the first attempts, or HELLO_UNNAMED. */
enum hello_verdict caller_names_judge(
    struct caller_names *all, struct x509_st *certificate, const char *from);

#endif
