/* holdfastctl, the command-line client. It knows a cluster only through the HTTP API. */
#include "ctl/cli/command_line.h"
#include "ctl/io/output.h"
#include "ctl/cli/settings.h"

static int (*const functions[])(const struct call *) = {
#define COMMAND(function, ...) command_##function,
#include "ctl/command.def"
#undef COMMAND
};

int main(int argc, char **argv)
{
	struct call call;
	int status;

	if (argc == 0)
		return EXIT_USAGE;
	output_init();
	call = command_line_parse(argv);
	/* Its options are in the line that it completes. */
	if (functions[call.command - commands] != command_suggest)
		settings_gather();
	status = functions[call.command - commands](&call);
	output_flush(stdout);
	return status;
}
