#include "worker/peer/caller_names.h"

#include <stdlib.h>
#include <string.h>

#include "common/net/addr.h"
#include "common/net/names.h"
#include "worker/tls/tls_call.h"

#define CALLERS_MOST 16
#define CALLER_NAMES_MOST 64
/* Longer than the pause between two calls of a member, even if it has other addresses to try. */
#define CONFIRMED_MS 30000
#define UNRESOLVED_MS 1000

struct caller_lookup {
	struct caller_check *check;
	struct lookup *lookup; /* NULL: none is in progress */
};

struct caller_check {
	struct address from; /* with the port 1 */
	char *names; /* with commas; NULL: this check is unused */
	struct instant began, asked, confirmed_until;
	struct caller_lookup reverse, forward[CALLER_NAMES_MOST];
};

struct caller_names {
	struct loop *loop;
	struct names *names; /* of its own, so that callers cannot use up the threads for dialing */
	struct caller_check list[CALLERS_MOST];
};

static void end_caller_check(struct caller_check *c)
{
	lookup_forget(c->reverse.lookup);
	for (size_t i = 0; i < CALLER_NAMES_MOST; i++)
		lookup_forget(c->forward[i].lookup);
	free(c->names);
	*c = (struct caller_check){ .names = NULL };
}

static void on_caller_addresses(void *arg, const struct addresses *found, const char *problem)
{
	struct caller_lookup *q = arg;

	q->lookup = NULL;
	if (problem == NULL && addresses_find(found, &q->check->from) < found->count)
		q->check->confirmed_until = instant_add(clock_now(), span_ms(CONFIRMED_MS));
}

static bool does_name_match(struct bytes name, struct bytes host)
{
	if (bytes_begins(name, bytes_text("*.")) && host.size >= name.size)
		return memcmp(host.data + host.size - (name.size - 1), name.data + 1, name.size - 1) == 0;
	return bytes_equal(name, host);
}

static void on_caller_name(void *arg, const char *host)
{
	struct caller_lookup *q = arg;

	q->lookup = NULL;
	for (struct bytes rest = bytes_text(q->check->names), name; host != NULL && addr_next(&rest, &name);)
		if (does_name_match(name, bytes_text(host)))
			q->check->confirmed_until = instant_add(clock_now(), span_ms(CONFIRMED_MS));
}

static void look_up_caller(struct names *n, struct caller_check *c)
{
	struct bytes rest = bytes_text(c->names), name;
	struct address number;

	if (c->reverse.lookup == NULL)
		c->reverse =
		    (struct caller_lookup){ c, names_ask_reverse(n, &c->from, on_caller_name, &c->reverse) };
	for (struct caller_lookup *q = c->forward;
	    q < c->forward + CALLER_NAMES_MOST && addr_next(&rest, &name); q++) {
		char *text = xasprintf("%.*s:1", (int)name.size, (const char *)name.data);

		/* getaddrinfo() takes a name like 127.1 for an address, and Go does not. */
		if (q->lookup == NULL && !address_numeric(text, &number))
			*q = (struct caller_lookup){ c, names_ask(n, text, on_caller_addresses, q) };
		free(text);
	}
}

/* A new check replaces the one that was needed least recently. */
static struct caller_check *find_caller_check(
    struct caller_names *all, const struct address *from, const char *names)
{
	struct caller_check *oldest = all->list;

	for (struct caller_check *c = all->list; c < all->list + CALLERS_MOST; c++) {
		if (c->names != NULL && strcmp(c->names, names) == 0 && address_equal(&c->from, from))
			return c;
		if (c->asked.ns < oldest->asked.ns)
			oldest = c;
	}
	end_caller_check(oldest);
	*oldest = (struct caller_check){ *from, xstrdup(names), .began = loop_now(all->loop) };
	return oldest;
}

/* A listener on all addresses sees a caller of IPv4 under an address of IPv6. */
static bool parse_caller(const char *from, struct address *out)
{
	const char *mapped = "::ffff:";
	struct addr a;
	char *text;
	bool is_valid = addr_parse(bytes_text(from), &a);

	text = xasprintf(
	    "[%s]:1", a.host + (bytes_begins(bytes_text(a.host), bytes_text(mapped)) ? strlen(mapped) : 0));
	is_valid = is_valid && address_numeric(text, out);
	free(text);
	return is_valid;
}

enum hello_verdict caller_names_judge(struct caller_names *all, struct x509_st *certificate, const char *from)
{
	const struct instant now = loop_now(all->loop);
	struct caller_check *c = NULL;
	struct buf names = { 0 };
	struct address a;

	tls_call_list_hosts(certificate, &names);
	if (names.size > 0 && parse_caller(from, &a))
		c = find_caller_check(all, &a, buf_text(&names));
	buf_free(&names);
	if (c == NULL)
		return HELLO_UNNAMED;
	if (!instant_passed(c->confirmed_until, now)) {
		end_caller_check(c);
		return HELLO_WELCOME;
	}
	c->asked = now;
	look_up_caller(all->names, c);
	return instant_passed(instant_add(c->began, span_ms(UNRESOLVED_MS)), now) ? HELLO_UNNAMED
										  : HELLO_UNRESOLVED;
}

struct caller_names *caller_names_new(struct loop *l)
{
	struct caller_names *all = xcalloc(1, sizeof(*all));

	all->loop = l;
	all->names = names_new(l);
	return all;
}

void caller_names_free(struct caller_names *all)
{
	for (size_t i = 0; i < CALLERS_MOST; i++)
		end_caller_check(&all->list[i]);
	names_free(all->names);
	free(all);
}
