#define _GNU_SOURCE /* nftw */
#include "ctl/setup/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <ftw.h>
#include <libgen.h>
#include <time.h>
#include <unistd.h>

#include "common/net/pem.h"
#include "common/os/file.h"
#include "common/text/shell.h"
#include "ctl/io/input.h"
#include "ctl/io/output.h"

#define OPEN_FOLDERS_MOST 8

static struct path staged;

__attribute__((format(printf, 1, 2))) static struct path format_path(const char *format, ...)
{
	struct path p;
	va_list arguments;
	int size;

	va_start(arguments, format);
	size = vsnprintf(p.text, sizeof(p.text), format, arguments);
	va_end(arguments);
	if ((size_t)size >= sizeof(p.text))
		quit(EXIT_USAGE, "the path %.60s... is too long", p.text);
	return p;
}

struct path path_join(const char *folder, const char *name)
{
	const size_t size = strlen(folder);

	return format_path("%s%s%s", folder, size == 0 || folder[size - 1] == '/' ? "" : "/", name);
}

struct path path_quote(const char *text)
{
	SCOPED_TEXT word = shell_word(text);

	return format_path("%s", word);
}

struct path path_date(const char *path)
{
	struct timespec now;
	char date[32];
	struct tm tm;

	timespec_get(&now, TIME_UTC);
	strftime(date, sizeof(date), "%Y%m%dT%H%M%S", gmtime_r(&now.tv_sec, &tm));
	return format_path("%s-%s.%03ldZ", path, date, now.tv_nsec / 1000000);
}

static struct path find_parent_folder(const char *path)
{
	struct path copy = format_path("%s", path);

	return format_path("%s", dirname(copy.text));
}

static int remove_walked_file(const char *path, const struct stat *st, int kind, struct FTW *walk)
{
	(void)st;
	(void)kind;
	(void)walk;
	return remove(path);
}

static bool remove_whole_folder(const char *path)
{
	return nftw(path, remove_walked_file, OPEN_FOLDERS_MOST, FTW_DEPTH | FTW_PHYS) == 0 ||
	       errno == ENOENT;
}

void files_require(bool done, const char *verb, const char *path)
{
	if (!done)
		quit(EXIT_FAILED, "cannot %s %s: %s", verb, path, strerror(errno));
}

void files_remove(const char *path)
{
	files_require(remove_whole_folder(path), "remove", path);
}

bool files_exist(const char *folder, const char *name)
{
	const struct path p = path_join(folder, name);
	struct stat st;
	const bool exists = lstat(p.text, &st) == 0;

	files_require(exists || errno == ENOENT || errno == ENOTDIR, "look for", p.text);
	return exists;
}

void files_visit(const char *folder, void (*visit)(void *arg, const char *name), void *arg)
{
	struct dirent **names;
	const int count = scandir(folder, &names, NULL, alphasort);

	files_require(count != -1, "read", folder);
	for (int i = 0; i < count; i++) {
		if (names[i]->d_name[0] != '.')
			visit(arg, names[i]->d_name);
		free(names[i]);
	}
	free(names);
}

struct buf files_read(const char *folder, const char *name)
{
	struct buf content = { 0 };

	input_read(path_join(folder, name).text, INPUT_BYTES_MOST, &content);
	return content;
}

struct buf files_read_pem(const char *folder, const char *name)
{
	SCOPED_BUF raw = files_exist(folder, name) ? files_read(folder, name) : (struct buf){ 0 };
	struct buf strict = { 0 };
	SCOPED_BUF why = { 0 };

	/* A damaged key counts as lost, and can be replaced. A certificate has names that its successor must keep. */
	if (!pem_read(buf_bytes(&raw), &strict, &why) && pem_is_meant(buf_bytes(&raw))) {
		if (strstr(name, ".key") == NULL)
			quit(EXIT_FAILED, "%s: %s", path_join(folder, name).text, buf_text(&why));
		remark("%s: %s", path_join(folder, name).text, buf_text(&why));
	}
	return strict;
}

struct conf *files_read_conf(const char *path)
{
	struct conf *c = conf_new();
	SCOPED_BUF why = { 0 };
	const enum err e = conf_read(c, path, &why);

	if (e != ERR_OK && e != ERR_NOT_FOUND)
		quit(EXIT_FAILED, "%s", buf_text(&why));
	return c;
}

static void make_name_durable(const char *path)
{
	files_require(file_sync_name(path, 0) == FILE_OK, "write", path);
}

void files_write(const char *folder, const char *name, struct bytes content)
{
	const struct path p = path_join(folder, name);
	const mode_t mode = fnmatch("*.crt", name, 0) == 0 ? 0644 : 0600;

	files_require(file_replace(p.text, mode, content) == FILE_OK, "write", p.text);
}

void files_make_folder(const char *path)
{
	files_require(mkdir(path, 0700) == 0, "create", path);
	make_name_durable(path);
}

void files_rename(const char *from, const char *to)
{
	const bool is_taken = files_exist("", to);

	errno = EEXIST;
	files_require(!is_taken && rename(from, to) == 0, "create", to);
	make_name_durable(to);
}

void files_link(const char *target, const char *path)
{
	files_require(symlink(target, path) == 0, "create", path);
	make_name_durable(path);
}

static void remove_staged_folder(void)
{
	remove_whole_folder(staged.text);
}

struct path files_stage(const char *path)
{
	struct path p = path_join(find_parent_folder(path).text, ".partial-XXXXXX");

	files_require(mkdtemp(p.text) != NULL, "create", path);
	/* A folder that is staged within another is removed with that. */
	if (access(staged.text, F_OK) == -1)
		staged = p;
	quit_with(remove_staged_folder);
	return p;
}
