#ifndef WORKER_PEER_TCP_OPTIONS_H
#define WORKER_PEER_TCP_OPTIONS_H

/* Sets the TCP options of a connection between nodes, so that urgent frames leave soon and a dead peer is noticed. */
void tcp_options_set(int fd);

#endif
