#include "ctl/cli/help.h"

#include <string.h>

#define HELP_COLUMNS 80

static void list_options(FILE *to, const struct command *c)
{
	for (const struct option_row *o = NULL; catalog_next_option(c, &o);) {
		SCOPED_BUF form = { 0 };

		catalog_put_option(c, o, &form);
		fprintf(to, "  %-24s %s", buf_text(&form), catalog_meaning(c, o));
		if (o->preset != NULL)
			fprintf(to, " (%s)", o->preset);
		fputc('\n', to);
	}
}

static void print_paragraph(const char *text)
{
	for (size_t column = 0, size; (size = strcspn(text, " ")) > 0; text += size + (text[size] == ' ')) {
		if (column + size > HELP_COLUMNS)
			column = 0;
		printf("%c%.*s", column == 0 ? '\n' : ' ', (int)size, text);
		column += size + 1;
	}
	puts("\n");
}

void help_list(FILE *to, const char *group)
{
	fputs("usage: holdfastctl COMMAND [OPTION...] [ARGUMENT...]\n\n", to);
	for (const struct command *c = commands; c->name != NULL; c++)
		if (group == NULL || catalog_subcommand(c, group) != NULL)
			fprintf(to, "  %s %-*s %s\n", c->name, 28 - (int)strlen(c->name), c->arguments,
			    c->summary);
	fputc('\n', to);
	list_options(to, NULL);
	fputs("\nSee also holdfastctl COMMAND --help, and man holdfastctl.\n", to);
}

void help_command(const struct command *c)
{
	printf("usage: holdfastctl %s [OPTION...] %s\n\n%s.", c->name, c->arguments, c->summary);
	print_paragraph(c->details);
	list_options(stdout, c);
	list_options(stdout, NULL);
}
