/*
 * Prints a page of the manual with the tables of common/limits/limit.def between its two marks. `make generate` writes the
 * result back.
 */
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/limits/limit.h"

#define BEGIN_MARK "<!-- `make generate` makes what follows from common/limits/limit.def. -->\n"
#define END_MARK "<!-- The generated part ends here. -->\n"

#define MIB ((uint64_t)1 << 20)

#define SCOPE_WORKER "worker"
#define SCOPE_NODE "node"
#define SCOPE_LEADER "leader"
#define SCOPE_CLUSTER "cluster"

#define CLIENT_ADDRESS "address"
#define CLIENT_PRINCIPAL "principal"
#define CLIENT_FLOW "client"
#define CLIENT_NOBODY ""

#define ACTION_WAIT "delayed"
#define ACTION_REFUSE "rejected"
#define ACTION_DISPLACE "the heaviest client"

struct limit_row {
	const char *heading; /* then it has nothing else */
	enum limit which;
	const char *name, *scope, *client, *action, *option, *resource, *remark;
};

static const struct limit_row limit_rows[] = {
#define HEADING(text) { .heading = (text) },
#define LIMIT(NAME, name, scope, client, action, option, part, fixed, modest, overdraft, resource, remark)   \
	{ NULL, LIMIT_##NAME, #name, SCOPE_##scope, CLIENT_##client, ACTION_##action, option, resource,      \
		remark },
#include "common/limits/limit.def"
};

static void print_limit_size(const char *option, struct limit_rule rule)
{
	const char *quote = option[0] == '[' && strstr(option, "](") == NULL ? "`" : "";

	if (rule.part > 1)
		printf("1/%" PRIu64 " of ", rule.part);
	printf("%s%s%s%s", quote, option, quote, option[0] != '\0' && rule.fixed > 0 ? " + " : "");
	if (rule.fixed % MIB != 0)
		printf("%" PRIu64, rule.fixed);
	else if (rule.fixed > 0)
		printf("%" PRIu64 " MiB", rule.fixed / MIB);
}

static void print_limit_row(const struct limit_row *row)
{
	const struct limit_rule rule = limit_rule_of(row->which);

	printf("| `%s` | %s | %s | ", row->name, row->resource, row->scope);
	print_limit_size(row->option, rule);
	printf(" | %s", row->client);
	if (rule.modest > 0)
		printf(" (1/%" PRIu64 "%s", rule.modest, rule.overdraft > 0 ? ", " : ")");
	if (rule.overdraft > 0)
		printf("%s+1/%" PRIu64 ")", rule.modest > 0 ? "" : " (", rule.overdraft);
	printf(" | %s%s%s |\n", row->action, row->remark[0] != '\0' ? " " : "", row->remark);
}

static void print_limit_tables(void)
{
	for (size_t i = 0; i < countof(limit_rows); i++) {
		if (limit_rows[i].heading == NULL)
			print_limit_row(&limit_rows[i]);
		else
			printf("\n### %s\n\n| Limit | Counts | Per | Size | Shared by | When full |\n"
			       "| --- | --- | --- | --- | --- | --- |\n",
			    limit_rows[i].heading);
	}
	putchar('\n');
}

int main(int argc, char **argv)
{
	FILE *page = argc == 2 ? fopen(argv[1], "r") : NULL;
	enum { BEFORE, INSIDE, AFTER } place = BEFORE;
	char *line = NULL;
	size_t room = 0;

	if (page == NULL) {
		fputs("usage: print_limits PAGE, which must be readable\n", stderr);
		return EX_USAGE;
	}
	while (getline(&line, &room, page) != -1) {
		if (place == INSIDE && strcmp(line, END_MARK) == 0)
			place = AFTER;
		if (place != INSIDE)
			fputs(line, stdout);
		if (place == BEFORE && strcmp(line, BEGIN_MARK) == 0) {
			print_limit_tables();
			place = INSIDE;
		}
	}
	free(line);
	fclose(page);
	if (place != AFTER)
		fprintf(stderr, "%s lacks one of the two marks around its tables\n", argv[1]);
	return place == AFTER ? 0 : EX_DATAERR;
}
