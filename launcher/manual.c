#include "launcher/manual.h"

#include <stdio.h>
#include <string.h>

#include "config.h"
#include "launcher/settings.h"
#include "worker/api/etcd_version.h"

static const char *const paragraphs[] = {
	"This is not etcd. It starts Holdfast with the flags, variables and YAML file of etcd 3.4 to 3.7.",
	"A flag --a-b can also be set as the variable ETCD_A_B or the YAML key a-b. Any name may begin with "
	"experimental-.",
	"Each flag --NAME of holdfastd(8) can be given as --" OWN_PREFIX
	"NAME, in all three ways, and overrides etcd's flags.",
	"For example, --" OWN_PREFIX "config=FILE reads additional options, and --" OWN_PREFIX
	"restore=FILE restores a backup.",
	"With --" OWN_PREFIX
	"check, it only reports what would block this member's in-place migration. etcd may be running.",
	"--" OWN_PREFIX
	"check=PID runs that check with the flags, variables and file of a running etcd process.",
	"The exit status is 2 for a flag that cannot be parsed, 1 for any other failure, and 0 for a member "
	"that was removed.",
};

static const char *const fate_titles[] = {
	[FATE_HONOURED] = "FLAGS THAT ARE HONOURED",
	[FATE_IGNORED] = "FLAGS THAT ARE IGNORED, WITH A LINE IN THE LOG",
	[FATE_REFUSED] = "FLAGS THAT ARE REFUSED, UNLESS THEY HAVE THEIR DEFAULT",
};

/* What stands before each kind of line. */
struct markup {
	const char *head, *paragraph, *title, *first_flag, *next_flag, *doc, *dash;
};

static void print_marked_up(const struct markup *m, const char *before, const char *text)
{
	fputs(before, stdout);
	for (; *text != '\0'; text++)
		if (*text == '-')
			fputs(m->dash, stdout);
		else
			putchar(*text);
	putchar('\n');
}

static void print_flag_table(const struct markup *m)
{
	SCOPED_BUF usage = { 0 };

	fputs(m->head, stdout);
	for (size_t i = 0; i < countof(paragraphs); i++)
		print_marked_up(m, m->paragraph, paragraphs[i]);
	for (enum flag_id id = 0; id < FLAG_COUNT; id++) {
		const struct etcd_flag *f = &etcd_flags[id];

		if (id == 0 || f->fate != f[-1].fate)
			print_marked_up(m, m->title, fate_titles[f->fate]);
		buf_clear(&usage);
		buf_printf(&usage, "--%s%s%s", f->name, f->preset[0] != '\0' ? "=" : "", f->preset);
		print_marked_up(m, f->doc != NULL ? m->first_flag : m->next_flag, buf_text(&usage));
		if (id + 1 == FLAG_COUNT || f[1].doc != NULL)
			print_marked_up(m, m->doc, flag_doc(id));
	}
}

bool manual_print_for_flag(const char *name)
{
	static const struct markup plain = { "Usage: etcd [FLAG...]\n\n", "", "\n", "  ", "  ", "      ",
		"-" };
	static const struct markup roff = {
		".\\\" Made from launcher/flag.def by make generate.\n.TH ETCD 1 \"\" Holdfast\n"
		".SH NAME\netcd \\- run Holdfast with the command line of etcd\n.SH SYNOPSIS\n.B "
		"etcd\n[FLAG...]\n.SH "
		"DESCRIPTION\n",
		".PP\n", ".SH ", ".TP\n.B ", ".TQ\n.B ", "", "\\-"
	};

	if (strcmp(name, "h") == 0 || strcmp(name, "help") == 0)
		print_flag_table(&plain);
	else if (strcmp(name, "manual") == 0)
		print_flag_table(&roff);
	else if (strcmp(name, "version") == 0)
		puts("etcd Version: " ETCD_VERSION "\nThis is not etcd, but Holdfast " PACKAGE_VERSION
		     ", which serves the API of that version.");
	else
		return false;
	return true;
}
