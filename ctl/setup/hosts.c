#include "ctl/setup/hosts.h"

#include <arpa/inet.h>
#include <ctype.h>

#include "common/text/encoding.h"
#include "ctl/io/output.h"

#define SEPARATORS ", \t\r\n"
#define NAME_BYTES_MOST 253
#define LABEL_BYTES_MOST 63

/* Returns NULL for a name that all TLS clients accept (RFC 1123). */
static const char *find_name_mistake(const char *name)
{
	if (strchr(name, '/') != NULL || strchr(name, '@') != NULL)
		return "leave out any scheme, user or path";
	if (strchr(name, ':') != NULL)
		return "ports belong in --http-port and --peer-port, and an IPv6 address has no zone";
	if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-.")] != '\0')
		return "a name has only ASCII letters, digits, dashes and dots";
	for (const char *label = name;; label++) {
		const size_t size = strcspn(label, ".");

		if (size == 0 || size > LABEL_BYTES_MOST || label[0] == '-' || label[size - 1] == '-')
			return "each part of a name has 1 to 63 characters, and no dash at either end";
		if (label[size] == '\0')
			return strspn(label, "0123456789") == size
				   ? "an IPv4 address has four numbers from 0 to 255"
				   : NULL;
		label += size;
	}
}

static const char *respell_host(struct bytes word, struct addr *out)
{
	struct in6_addr ip = IN6ADDR_ANY_INIT;
	int family;

	if (word.size > 2 && word.data[0] == '[' && word.data[word.size - 1] == ']')
		word = bytes_of(word.data + 1, word.size - 2);
	if (word.size > 1 && word.data[word.size - 1] == '.')
		word.size--;
	if (word.size > NAME_BYTES_MOST)
		return "a name has at most 253 characters";
	for (size_t i = 0; i < word.size; i++)
		out->host[i] = (char)tolower(word.data[i]);
	family = strchr(out->host, ':') != NULL ? AF_INET6 : AF_INET;
	if (inet_pton(family, out->host, &ip) != 1)
		return find_name_mistake(out->host);
	inet_ntop(family, &ip, out->host, sizeof(out->host));
	return IN6_IS_ADDR_UNSPECIFIED(&ip) ? "give the address at which the others reach the machine" : NULL;
}

bool hosts_take(const char **list, struct addr *out)
{
	const char *start = *list + strspn(*list, SEPARATORS);
	const size_t size = strcspn(start, SEPARATORS);
	const char *mistake;

	if (size == 0)
		return false;
	*list = start + size;
	*out = (struct addr){ 0 };
	if ((mistake = respell_host(encoding_strip(bytes_of(start, size)), out)) != NULL)
		quit(EXIT_USAGE, "\"%.*s\" is not the DNS name or IP address of a machine: %s", (int)size,
		    start, mistake);
	return true;
}

struct host_port hosts_add_port(const char *host, const char *port)
{
	struct host_port both;

	snprintf(both.text, sizeof(both.text), strchr(host, ':') != NULL ? "[%s]:%s" : "%s:%s", host, port);
	return both;
}
