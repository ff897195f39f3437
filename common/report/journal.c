#include "common/report/journal.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/report/log.h"

#define FACT_NAME_BYTES_MAX 48 /* journald takes 64, with the prefix */

static struct sockaddr_un journal_address = { .sun_family = AF_UNIX };

/* Returns the blank before the next fact, or the end of the text. */
static const char *find_fact(const char *text)
{
	for (; *text != '\0'; text++) {
		size_t n = *text == ' ' ? strspn(text + 1, "abcdefghijklmnopqrstuvwxyz_") : 0;

		if (n > 0 && n <= FACT_NAME_BYTES_MAX && text[1 + n] == '=')
			break;
	}
	return text;
}

/* Returns where the value ends. */
static const char *put_journal_fact(struct buf *to, const char *at)
{
	bool quoted;
	size_t size;

	buf_append_text(to, "HOLDFAST_");
	while (*at != '=')
		*buf_extend(to, 1) = (uint8_t)toupper(*at++);
	quoted = at[1] == '"';
	at += 1 + quoted;
	size = strcspn(at, quoted ? "\"" : " ");
	/* The sentence may go on after a fact. */
	if (!quoted && size > 0 && strchr(":;,", at[size - 1]) != NULL)
		size--;
	buf_printf(to, "=%.*s\n", (int)size, at);
	return at + size;
}

/* Lines are rare, so each gets its own socket. Then threads and children share nothing. */
static bool send_to_journal(const struct log_entry *e)
{
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	const char *at = find_fact(e->text);
	struct buf b = { 0 };
	bool sent;

	if (fd == -1)
		return false;
	buf_printf(&b, "MESSAGE=%s\nPRIORITY=%c\nSYSLOG_FACILITY=3\nSYSLOG_IDENTIFIER=holdfastd\n", e->line,
	    e->priority);
	buf_printf(
	    &b, "HOLDFAST_PROCESS=%s\nHOLDFAST_EVENT=%.*s\n", e->process, (int)(at - e->text), e->text);
	while (*at != '\0')
		at = find_fact(put_journal_fact(&b, at + 1));
	sent = sendto(fd, b.data, b.size, MSG_NOSIGNAL, (struct sockaddr *)&journal_address,
		   sizeof(journal_address)) != -1;
	buf_free(&b);
	close(fd);
	return sent;
}

void journal_use(const char *socket_path)
{
	snprintf(journal_address.sun_path, sizeof(journal_address.sun_path), "%s", socket_path);
	log_offer_to(send_to_journal);
}
