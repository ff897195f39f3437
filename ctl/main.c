/* holdfastctl, the command-line client. It knows a cluster only through the HTTP API. */
#include "common/report/log.h"
#include "common/soft_assert.h"
#include "ctl/cli/command_line.h"
#include "ctl/client/primary.h"
#include "ctl/client/sign_in.h"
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
	soft_assert_log_to(log_errorx);
	output_init();
	call = command_line_parse(argv);
	/* Its options are in the line that it completes. And the usual settings may be those of another cluster than a folder's. */
	if (functions[call.command - commands] != command_suggest && !catalog_works_on_folder(call.command))
		settings_gather();
	if (catalog_works_on_folder(call.command))
		sign_in_try(NULL);
	primary_use_if_standby(functions[call.command - commands] == command_doctor);
	status = functions[call.command - commands](&call);
	output_flush(stdout);
	return status;
}
