#include <dirent.h>
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/os/file.h"
#include "tests/common/folder.h"

#define LARGE_BYTES ((size_t)200 * 1000)

static int enter_folder(void **state)
{
	*state = folder_new("file");
	return chdir(*state);
}

static int leave_folder(void **state)
{
	const int failed = chdir("/");

	folder_remove(*state);
	return failed;
}

static void assert_file(const char *path, const char *text, mode_t mode)
{
	SCOPED_BUF content = { 0 };
	struct stat st;

	assert_int_equal(file_read(path, strlen(text), 0, &content, &st), FILE_OK);
	assert_string_equal(buf_text(&content), text);
	assert_int_equal(st.st_mode & 0777, mode);
}

static void assert_failure(enum file_result result, enum file_result expected, int error)
{
	assert_int_equal(errno, error);
	assert_int_equal(result, expected);
}

static void the_limit_counts_only_what_is_appended(void **)
{
	SCOPED_BUF large = { 0 }, to = { 0 };

	memset(buf_extend(&large, LARGE_BYTES), 'x', LARGE_BYTES);
	assert_int_equal(file_write("f", 0, buf_bytes(&large)), FILE_OK);
	buf_append_text(&to, "a");
	assert_int_equal(file_read("f", LARGE_BYTES, 0, &to, NULL), FILE_OK);
	assert_true(to.data[0] == 'a' && bytes_equal(buf_bytes_from(&to, 1), buf_bytes(&large)));
	assert_failure(file_read("f", LARGE_BYTES - 1, 0, &to, NULL), FILE_TOO_LARGE, EFBIG);
	buf_clear(&to);
	assert_failure(file_read("f", 10, 0, &to, NULL), FILE_TOO_LARGE, EFBIG);
	assert_int_equal(to.size, 11);
}

static void a_secret_gets_its_room_at_once(void **)
{
	SCOPED_BUF to = { 0 };

	assert_int_equal(file_write("f", 0, bytes_text("secret")), FILE_OK);
	assert_int_equal(file_read("f", LARGE_BYTES, FILE_SECRET, &to, NULL), FILE_OK);
	assert_int_equal(to.cap, LARGE_BYTES + 1);
	assert_string_equal(buf_text(&to), "secret");
}

static void flags_refuse_pipes_directories_and_links(void **)
{
	SCOPED_BUF to = { 0 };

	assert_int_equal(mkfifo("pipe", 0600), 0);
	assert_int_equal(file_write("f", 0, bytes_text("text")), FILE_OK);
	assert_int_equal(symlink("f", "link"), 0);
	assert_failure(file_read("none", 10, 0, &to, NULL), FILE_NOT_OPENED, ENOENT);
	assert_failure(file_read(".", 10, 0, &to, NULL), FILE_FAILED, EISDIR);
	assert_failure(file_read(".", 10, FILE_REGULAR, &to, NULL), FILE_IRREGULAR, EISDIR);
	assert_failure(file_read("pipe", 10, FILE_REGULAR, &to, NULL), FILE_IRREGULAR, ESPIPE);
	assert_int_equal(file_read("pipe", 10, FILE_NO_WAIT, &to, NULL), FILE_OK);
	assert_failure(file_write("pipe", FILE_NO_WAIT, bytes_text("x")), FILE_NOT_OPENED, ENXIO);
	assert_failure(file_read("link", 10, FILE_NO_LINK, &to, NULL), FILE_NOT_OPENED, ELOOP);
	assert_failure(file_write("link", FILE_NO_LINK, bytes_text("x")), FILE_NOT_OPENED, ELOOP);
	assert_int_equal(to.size, 0);
	assert_file("link", "text", 0600);
}

static void only_a_file_that_need_not_be_new_is_overwritten(void **)
{
	assert_int_equal(file_write("f", FILE_NEW, bytes_text("first")), FILE_OK);
	assert_failure(file_write("f", FILE_NEW, bytes_text("x")), FILE_NOT_OPENED, EEXIST);
	assert_file("f", "first", 0600);
	assert_int_equal(file_write("f", 0, bytes_text("2")), FILE_OK);
	assert_file("f", "2", 0600);
}

static void a_replacement_leaves_no_draft(void **)
{
	size_t names = 0;
	DIR *folder;

	assert_int_equal(file_replace("f", 0600, bytes_text("old")), FILE_OK);
	assert_int_equal(link("f", "kept"), 0);
	assert_int_equal(file_replace("./f", 0644, bytes_text("")), FILE_OK);
	assert_file("f", "", 0644);
	assert_file("kept", "old", 0600);
	assert_int_equal(mkdir("d", 0700), 0);
	assert_failure(file_replace("d", 0600, bytes_text("x")), FILE_FAILED, EISDIR);
	assert_non_null(folder = opendir("."));
	while (readdir(folder) != NULL)
		names++;
	closedir(folder);
	assert_int_equal(names, 2 + 3);
}

/* /proc stands in for a network filesystem. */
static void a_sync_forgives_only_what_its_flags_say(void **)
{
	assert_int_equal(file_sync_name("none", 0), FILE_OK);
	assert_failure(
	    file_sync_name("none/f", FILE_ANY_FILESYSTEM | FILE_DROP_BOX), FILE_NOT_OPENED, ENOENT);
	assert_failure(file_sync_directory("/proc", FILE_DROP_BOX), FILE_FAILED, EINVAL);
	assert_int_equal(file_sync_directory("/proc", FILE_ANY_FILESYSTEM), FILE_OK);
}

#define IN_FOLDER(test) cmocka_unit_test_setup_teardown(test, enter_folder, leave_folder)

int main(void)
{
	const struct CMUnitTest tests[] = {
		IN_FOLDER(the_limit_counts_only_what_is_appended),
		IN_FOLDER(a_secret_gets_its_room_at_once),
		IN_FOLDER(flags_refuse_pipes_directories_and_links),
		IN_FOLDER(only_a_file_that_need_not_be_new_is_overwritten),
		IN_FOLDER(a_replacement_leaves_no_draft),
		IN_FOLDER(a_sync_forgives_only_what_its_flags_say),
	};

	return cmocka_run_group_tests_name("file", tests, NULL, NULL);
}
