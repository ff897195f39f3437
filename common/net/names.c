#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/net/addr.h"
#include "common/os/thread.h"
#include "common/net/names.h"

/* The threads of one `struct names`. Only lookups that hang can come near it. */
#define LOOKUPS_MOST 512

struct names {
	struct loop *loop;
	struct loop_wakeup *wakeup; /* NULL until the first name is asked for */
	LIST_HEAD(, lookup) lookups;
	size_t count;
};

struct lookup {
	LIST_ENTRY(lookup) link;
	char *text; /* the name: the question, or for a reverse lookup the answer */
	bool is_reverse; /* of the first address in `found` */
	bool has_thread;
	pthread_t thread;
	const char *problem;
	struct addresses found;
	lookup_answer *answer; /* both NULL: the answer is no longer wanted */
	lookup_reverse_answer *reverse_answer;
	void *arg;
	/* Under `lookup_lock`: */
	struct names *names; /* NULL: that was freed, so the thread frees the lookup */
	bool is_over;
};

/* One for the process, because a thread may outlive its `struct names`. */
static pthread_mutex_t lookup_lock = PTHREAD_MUTEX_INITIALIZER;

static int resolve(const char *text, int flags, struct addresses *out)
{
	struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = flags | AI_NUMERICSERV };
	struct addrinfo *list = NULL;
	struct addr where;
	int status;

	out->count = 0;
	if (!addr_parse(bytes_text(text), &where) || where.host[0] == 0)
		return EAI_NONAME;
	if ((status = getaddrinfo(where.host, where.port, &hints, &list)) != 0)
		return status;
	for (struct addrinfo *a = list; a != NULL && out->count < ADDRESSES_MOST; a = a->ai_next) {
		struct address *to = &out->list[out->count++];

		memcpy(&to->storage, a->ai_addr, a->ai_addrlen);
		to->size = a->ai_addrlen;
	}
	freeaddrinfo(list);
	return 0;
}

bool address_numeric(const char *text, struct address *out)
{
	struct addresses found;

	if (resolve(text, AI_NUMERICHOST, &found) != 0)
		return false;
	*out = found.list[0];
	return true;
}

struct address address_of_ip(const char *text)
{
	const struct addrinfo hints = { .ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM };
	struct address a = { .size = 0 };
	struct addrinfo *found;

	if (getaddrinfo(text, NULL, &hints, &found) == 0) {
		a.size = found->ai_addrlen;
		memcpy(&a.storage, found->ai_addr, a.size);
		freeaddrinfo(found);
	}
	return a;
}

struct address address_far(int fd)
{
	struct address a = { .size = sizeof(a.storage) };

	if (getpeername(fd, (struct sockaddr *)&a.storage, &a.size) == -1)
		a.size = 0;
	return a;
}

const char *address_text(const struct sockaddr_storage *a, socklen_t size, char out[ADDRESS_TEXT_BYTES])
{
	char host[46], port[6];

	if (getnameinfo((const struct sockaddr *)a, size, host, sizeof(host), port, sizeof(port),
		NI_NUMERICHOST | NI_NUMERICSERV) != 0)
		return "an unknown address";
	snprintf(out, ADDRESS_TEXT_BYTES, a->ss_family == AF_INET6 ? "[%s]:%s" : "%s:%s", host, port);
	return out;
}

bool address_equal(const struct address *a, const struct address *b)
{
	return a->size == b->size && memcmp(&a->storage, &b->storage, a->size) == 0;
}

size_t addresses_find(const struct addresses *all, const struct address *a)
{
	size_t i = 0;

	while (i < all->count && !address_equal(&all->list[i], a))
		i++;
	return i;
}

static void free_lookup(struct lookup *q)
{
	if (q->has_thread)
		thread_must(pthread_join(q->thread, NULL));
	free(q->text);
	free(q);
}

static int resolve_reverse(const struct address *a, char **out)
{
	char host[NI_MAXHOST];
	const int status = getnameinfo(
	    (const struct sockaddr *)&a->storage, a->size, host, sizeof(host), NULL, 0, NI_NAMEREQD);

	*out = status == 0 ? xstrdup(host) : NULL;
	return status;
}

static void *look_up(void *arg)
{
	struct lookup *q = arg;
	const int status = q->is_reverse ? resolve_reverse(&q->found.list[0], &q->text)
					 : resolve(q->text, AI_ADDRCONFIG, &q->found);

	q->problem = status == 0 ? NULL : gai_strerror(status);
	thread_must(pthread_mutex_lock(&lookup_lock));
	q->is_over = true;
	if (q->names != NULL)
		loop_wakeup_send(q->names->wakeup);
	else
		free_lookup(q);
	thread_must(pthread_mutex_unlock(&lookup_lock));
	return NULL;
}

/* Returns NULL if no lookup is over. */
static struct lookup *take_ended_lookup(struct names *n)
{
	struct lookup *q;

	thread_must(pthread_mutex_lock(&lookup_lock));
	for (q = LIST_FIRST(&n->lookups); q != NULL && !q->is_over;)
		q = LIST_NEXT(q, link);
	thread_must(pthread_mutex_unlock(&lookup_lock));
	if (q != NULL) {
		LIST_REMOVE(q, link);
		n->count--;
	}
	return q;
}

static void answer_lookups(void *arg)
{
	for (struct lookup *q; (q = take_ended_lookup(arg)) != NULL; free_lookup(q))
		if (q->answer != NULL)
			q->answer(q->arg, &q->found, q->problem);
		else if (q->reverse_answer != NULL)
			q->reverse_answer(q->arg, q->text);
}

struct names *names_new(struct loop *l)
{
	struct names *n = xcalloc(1, sizeof(*n));

	n->loop = l;
	LIST_INIT(&n->lookups);
	return n;
}

void names_free(struct names *n)
{
	struct lookup *q;

	if (n == NULL)
		return;
	thread_must(pthread_mutex_lock(&lookup_lock));
	while ((q = LIST_FIRST(&n->lookups)) != NULL) {
		LIST_REMOVE(q, link);
		q->names = NULL;
		if (q->has_thread && !q->is_over) {
			thread_must(pthread_detach(q->thread));
			q->has_thread = false;
		} else
			free_lookup(q);
	}
	thread_must(pthread_mutex_unlock(&lookup_lock));
	loop_wakeup_free(n->wakeup);
	free(n);
}

static struct lookup *start_lookup(struct names *n, const struct lookup *question)
{
	struct lookup *q = xmalloc(sizeof(*q));

	*q = *question;
	q->names = n;
	LIST_INSERT_HEAD(&n->lookups, q, link);
	if (n->wakeup == NULL)
		n->wakeup = loop_wakeup_new(n->loop, answer_lookups, n);
	/* The lock keeps the thread alive until it has its name. */
	thread_must(pthread_mutex_lock(&lookup_lock));
	q->has_thread = n->count++ < LOOKUPS_MOST && thread_try_start("names", look_up, q, &q->thread) == 0;
	thread_must(pthread_mutex_unlock(&lookup_lock));
	if (!q->has_thread) {
		q->problem = "no thread is left for the lookup";
		q->is_over = true;
		loop_wakeup_send(n->wakeup);
	}
	return q;
}

struct lookup *names_ask(struct names *n, const char *text, lookup_answer *answer, void *arg)
{
	return start_lookup(n, &(struct lookup){ .text = xstrdup(text), .answer = answer, .arg = arg });
}

struct lookup *names_ask_reverse(
    struct names *n, const struct address *a, lookup_reverse_answer *answer, void *arg)
{
	return start_lookup(
	    n, &(struct lookup){
		   .is_reverse = true, .found = { { *a }, 1 }, .reverse_answer = answer, .arg = arg });
}

void lookup_forget(struct lookup *q)
{
	if (q == NULL)
		return;
	q->answer = NULL;
	q->reverse_answer = NULL;
}
