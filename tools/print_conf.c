/* Prints etc/holdfast.conf from the table of options: each is commented out with its default, because scripts edit those lines. */
#include <stdio.h>
#include <string.h>

#include "common/conf/conf.h"

#define LINE_WIDTH 100

static void print_comment(const char *text)
{
	while (*text != '\0') {
		size_t size = strlen(text);

		if (size > LINE_WIDTH)
			for (size = LINE_WIDTH; size > 1 && text[size] != ' ';)
				size--;
		printf("# %.*s\n", (int)size, text);
		text += size + strspn(text + size, " ");
	}
}

static void print_options(const char *section, bool basic)
{
	const struct conf_option *o;
	size_t count = 0;

	for (size_t n = 0; (o = conf_option(n)) != NULL; n++) {
		if (strcmp(o->section, section) != 0 || (o->rank == CONF_RANK_BASIC) != basic)
			continue;
		if (basic)
			print_comment(o->doc);
		else if (count++ == 0)
			puts("# Advanced options:");
		printf("#%s =%s%s\n", o->name, o->preset[0] != '\0' ? " " : "", o->preset);
	}
}

int main(void)
{
	const struct conf_option *o;
	const char *section = "";

	puts("# The configuration of a Holdfast node. All options are shown with their defaults.\n"
	     "# The basic ones are explained here, and the others in \"man holdfast.conf\".\n"
	     "# Settings in conf.d/NAME.conf survive package upgrades without a question.\n"
	     "# They are read when -c names the directory, as in the systemd unit.\n"
	     "# To check the configuration, run holdfastd -t.");
	for (size_t n = 0; (o = conf_option(n)) != NULL; n++) {
		if (strcmp(o->section, section) == 0)
			continue;
		printf("\n[%s]\n", section = o->section);
		print_options(section, true);
		print_options(section, false);
	}
	return 0;
}
