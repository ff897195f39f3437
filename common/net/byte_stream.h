#ifndef COMMON_NET_BYTE_STREAM_H
#define COMMON_NET_BYTE_STREAM_H

#include <stddef.h>
#include <sys/types.h>
#include <sys/uio.h>

/*
 * A connected byte stream over a non-blocking descriptor. HTTP connections and the channels between nodes read and
 * write through it, so they don't depend on the transport. A plain socket is one kind of stream, and TLS another
 * (worker/tls/tls_stream.h).
 *
 * The owner watches the descriptor for the events that byte_stream_wants() returns.
 */
struct byte_stream {
	const struct byte_stream_ops *ops;
	int fd; /* owned by the stream; others may watch it and set socket options */
	bool more; /* set by the owner: another write follows at once, so the two may share packets */
};

/* The operations that the owner wants to do, and the events of the descriptor that it must wait for. */
enum byte_stream_event { STREAM_READ = 1, STREAM_WRITE = 2 };

struct byte_stream_ops {
	ssize_t (*read)(struct byte_stream *s, void *to, size_t size);
	ssize_t (*write)(struct byte_stream *s, const struct iovec *parts, int count);
	void (*shut)(struct byte_stream *s);
	void (*close)(struct byte_stream *s);
	unsigned (*wants)(const struct byte_stream *s, unsigned next);
	bool (*is_lost)(const struct byte_stream *s);
};

/* Readers must pass a buffer of at least this size, which holds the data of two TLS records. Otherwise a stream would
 * have to keep the rest of a record, and no event of the descriptor would report that rest. */
#define BYTE_STREAM_READ_LEAST ((size_t)32 * 1024)

/* Makes a stream of a plain socket that is connected or connecting. Takes over the descriptor. */
struct byte_stream *byte_stream_socket(int fd);

/* Returns the number of bytes read; 0 when the peer has finished sending; -1 with errno, which is EAGAIN when there is
 * nothing to read yet. */
ssize_t byte_stream_read(struct byte_stream *s, void *to, size_t size);
/* Returns the number of bytes written, which may be fewer than the parts have; -1 with errno, which is EAGAIN when
 * nothing can be written yet. Never raises SIGPIPE. The next call must begin with the bytes that were not written,
 * because TLS may have sent a part of their record. */
ssize_t byte_stream_write(struct byte_stream *s, const struct iovec *parts, int count);

static inline size_t byte_stream_size(const struct iovec *parts, int count)
{
	size_t size = 0;

	for (int i = 0; i < count; i++)
		size += parts[i].iov_len;
	return size;
}

/* Tells the peer that nothing more will be written. */
void byte_stream_shut(struct byte_stream *s);
/* Closes the descriptor and releases the memory. Accepts NULL. */
void byte_stream_close(struct byte_stream *s);
/* Returns the events to wait for before doing `next`. Both are one or two bits of enum byte_stream_event. */
unsigned byte_stream_wants(const struct byte_stream *s, unsigned next);
/* True when neither side can send any more, or the connection was reset. A peer that has closed the connection looks
 * like one that has only finished sending, until its kernel answers further data with a reset. */
bool byte_stream_is_lost(const struct byte_stream *s);

#endif
