#include "ctl/client/bearer.h"

#include "ctl/cli/settings.h"
#include "ctl/client/credentials.h"
#include "ctl/client/sign_in.h"

static bool ignores_given;

bool bearer_is_given(void)
{
	return !ignores_given && (settings_token_variable() != NULL || option_given(OPT_TOKEN_FILE));
}

void bearer_ignore_given(void)
{
	ignores_given = true;
}

const char *bearer_token(void)
{
	return bearer_is_given() ? credentials_token() : sign_in_token();
}

unsigned bearer_edition(void)
{
	bearer_token();
	return bearer_is_given() ? credentials_token_edition() : sign_in_edition();
}

bool bearer_rotates(void)
{
	return bearer_is_given() ? credentials_token_rotates() : sign_in_is_renewable();
}
