/* What people type: encodings, quantities, addresses, and how such text is printed.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "common/net/addr_input.h"
#include "common/text/encoding.h"
#include "common/text/escape.h"
#include "common/net/pem.h"
#include "common/text/quantity.h"
#include "common/text/unicode.h"

#define RAW(literal) { (const uint8_t *)(literal), sizeof(literal) - 1 }

struct reading {
	struct bytes raw;
	const char *wanted; /* the text, or after "!" a part of the refusal */
};

static void check_reading(const struct reading *r, bool good, struct buf *got, struct buf *why)
{
	if (r->wanted[0] == '!' ? good || strstr(buf_text(why), r->wanted + 1) == NULL
				: !good || strcmp(buf_text(got), r->wanted) != 0)
		fail_msg("wanted \"%s\", got \"%s\" (%s)", r->wanted, buf_text(got), buf_text(why));
	buf_free(got);
	buf_free(why);
}

#define NOT_UTF8(line) "!line " #line " is not UTF-8"

static const struct reading files[] = {
	{ RAW(""), "" },
	{ RAW("x\ny"), "x\ny\n" },
	{ RAW("x\r\n\r\ny\r"), "x\n\ny\n" },
	{ RAW("\xef\xbb\xbfx\n\xef\xbb\xbfy\n"), "x\ny\n" },
	{ RAW("x\r\ny\r\r\nz"), "!line 2 has a CR without an LF; convert it with mac2unix" },
	{ RAW("z\r\rw\r"), "!line 1 has a CR without an LF" },
	{ RAW("\xff\xfex\0\r\0\n\0\x3d\xd8\x00\xde\n\0\0\x30y\0"), "!(byte 0xFF); convert it with iconv" },
	{ RAW("\xfe\xff\0x\0\n\0y"), NOT_UTF8(1) },
	{ RAW("x\0\n\0y\0\n\0"), NOT_UTF8(1) },
	{ RAW("\0x\0\n"), NOT_UTF8(1) },
	{ RAW("\xff\xfe\0\0x\0\0\0\n\0\0\0"), NOT_UTF8(1) },
	{ RAW("x\n\xff\xfey\0\r\0\n\0z=1\nw\0\n\0"), NOT_UTF8(2) },
	{ RAW("\xff\xfex\0\n"), NOT_UTF8(1) },
	{ RAW("# caf\xe9\n"), NOT_UTF8(1) " (byte 0xE9)" },
	{ RAW("x\nyy\0z\n"), NOT_UTF8(2) " (byte 0x00)" },
	{ RAW("\xff\xfex\0\0\xd8y\0"), NOT_UTF8(1) },
};

static void files_are_lines_of_utf8(void **state)
{
	struct buf got = { 0 }, why = { 0 };

	(void)state;
	for (size_t i = 0; i < countof(files); i++)
		check_reading(&files[i], encoding_read_lines(files[i].raw, &got, &why), &got, &why);
}

static void documents_are_utf8(void **state)
{
	static const struct reading documents[] = {
		{ RAW("\xef\xbb\xbf{\r}"), "{\r}" },
		{ RAW("\xff\xfe{\0}\0"), NOT_UTF8(1) },
		{ RAW("\0[\0]"), NOT_UTF8(1) },
		{ RAW("{\0}\0x"), NOT_UTF8(1) },
		{ RAW("{\n\"\xe9\"}"), "!line 2 is not UTF-8 (byte 0xE9)" },
		{ RAW("\"\xed\xa0\x80\""), "!not UTF-8" },
	};
	struct buf got = { 0 }, why = { 0 };

	(void)state;
	for (size_t i = 0; i < countof(documents); i++) {
		const struct bytes text = encoding_skip_mark(documents[i].raw);
		const bool good = encoding_check(text, 1, &why);

		buf_append(&got, text);
		check_reading(&documents[i], good, &got, &why);
	}
}

static void words_lose_what_surrounds_them(void **state)
{
	static const struct reading words[] = {
		{ RAW("\n  word \r\n\n"), "word" },
		{ RAW("\xef\xbb\xbf\"word\"\u200b\u00a0"), "word" },
		{ RAW("\u201cword\u201d"), "!typographic quotation mark" },
		{ RAW("caf\u00e9"), "!beyond ASCII" },
		{ RAW("\xff\xfew\0x\0\r\0\n\0"), NOT_UTF8(1) },
		{ RAW(" \n"), "!empty" },
		{ RAW("two words"), "!more than one word" },
		{ RAW("two\nlines"), "!a line break" },
		{ RAW("wo\u200brd"), "!a zero-width space (U+200B)" },
	};
	struct buf got = { 0 }, why = { 0 };

	(void)state;
	for (size_t i = 0; i < countof(words); i++)
		check_reading(&words[i], encoding_read_word(words[i].raw, &got, &why), &got, &why);
	/* Callers need not free `why` after a success. */
	assert_true(encoding_read_word(bytes_text("word"), &got, &why));
	assert_null(why.data);
	buf_free(&got);
}

#define BEGIN "-----BEGIN CERTIFICATE-----"
#define END "-----END CERTIFICATE-----"
#define DAMAGED(line) "!line " #line " belongs to a damaged block"
#define BLOCK BEGIN "\nQUJD\n" END "\n"

static void a_mangled_pem_block_is_noticed(void **state)
{
	static const struct reading bundles[] = {
		{ RAW("subject=FRONT-END CA\n" BLOCK "\n\xef\xbb\xbf" BEGIN " \r\nQU\r\nJD\r\n" END),
		    BLOCK BLOCK },
		{ RAW("# " BEGIN "\n# QUJD\n# " END "\n" BLOCK "; " BEGIN "\n; QUJD\n; " END), BLOCK },
		{ RAW("subject=a\n" BLOCK "  " BEGIN "\r\n\tQU\u00a0\r\n  JD\r\n  " END), DAMAGED(5) },
		{ RAW("  " BEGIN "\n  QUJD\n  " END "\n" BLOCK), DAMAGED(1) },
		{ RAW(BEGIN " QU JD " END "\xef\xbb\xbf" BLOCK), DAMAGED(1) },
		{ RAW(BEGIN "\nQUJD\n" END BLOCK), DAMAGED(1) },
		{ RAW(BLOCK BEGIN "\nQUJD\n\nQUJD\n" END), DAMAGED(4) },
		{ RAW(BLOCK BEGIN "\nQU\u00a0JD\n" END), DAMAGED(4) },
		{ RAW("\"" BEGIN "\\nQUJD\\n" END "\\n\""), DAMAGED(1) },
		{ RAW(BLOCK "# " BEGIN "\n# QUJD\n# " END "\n#" BLOCK), DAMAGED(9) },
		{ RAW(BLOCK "\0"), NOT_UTF8(4) },
		{ RAW(BLOCK "> " BLOCK), DAMAGED(4) },
		{ RAW(BLOCK "\u2014BEGIN CERTIFICATE\u2014\n"), DAMAGED(4) },
		{ RAW(BLOCK "QUJD\n" END), DAMAGED(5) },
		{ RAW(BLOCK BEGIN "\nQU"), DAMAGED(4) },
		{ RAW(BEGIN "\nQU\n" BLOCK), DAMAGED(1) },
		{ RAW(BEGIN "\nProc-Type: 4,ENCRYPTED\n\nQUJD\n" END),
		    "!line 1 begins a key that needs a passphrase" },
	};
	struct buf got = { 0 }, why = { 0 };

	(void)state;
	for (size_t i = 0; i < countof(bundles); i++)
		check_reading(&bundles[i], pem_read(bundles[i].raw, &got, &why), &got, &why);
	assert_true(pem_is_meant(bytes_text("  " BLOCK)));
	assert_true(pem_is_meant(bytes_of(u"" BLOCK, sizeof(u"" BLOCK))));
	assert_false(pem_is_meant(bytes_text("\xff-BEGIN-a secret")));
}

static void unsafe_characters_are_escaped(void **state)
{
	struct buf got = { 0 };

	(void)state;
	escape_text(&got, bytes_text("\u00e9\033\r\n\\\u202e\xc2\x9b\xff\u200d"), "\n");
	assert_string_equal(buf_text(&got), "\u00e9\\x1b\\x0d\n\\x5c\\xe2\\x80\\xae\\xc2\\x9b\\xff\u200d");
	buf_clear(&got);
	escape_json(&got, bytes_text("\"\u00e9\\n\u202e\x7f\U000e0041\"\n"));
	assert_string_equal(buf_text(&got), "\"\u00e9\\n\\u202E\\u007F\\uDB40\\uDC41\"\n");
	buf_free(&got);
}

struct typed_quantity {
	const char *text;
	uint64_t value;
};

static void durations_have_many_forms(void **state)
{
	static const struct typed_quantity good[] = { { "0", 0 }, { "1d", 86400000 }, { "1h30m", 5400000 },
		{ "1h 30min", 5400000 }, { "1.5s", 1500 }, { "5 s", 5000 }, { "5\u00a0seconds", 5000 },
		{ "0.001s", 1 }, { "1us", 1 }, { "2w", 1209600000 }, { "010S", 10000 },
		{ "99999999999d", UINT64_MAX / 1000000 + 1 } };
	static const char *const bad[] = { "", "5", "s", "1M", "1y", "1,5s", "1.s", "-1s", "1m1m", "1s1h",
		"1h30", "1e3s", "1 000ms" };
	uint64_t ms;

	(void)state;
	for (size_t i = 0; i < countof(good); i++)
		if (!quantity_parse_ms(bytes_text(good[i].text), &ms) || ms != good[i].value)
			fail_msg("%s", good[i].text);
	for (size_t i = 0; i < countof(bad); i++)
		if (quantity_parse_ms(bytes_text(bad[i]), &ms))
			fail_msg("%s", bad[i]);
}

static void sizes_have_many_forms(void **state)
{
	static const struct typed_quantity good[] = { { "4096", 4096 }, { "512 MiB", 512u << 20 },
		{ "1GB", 1000000000 }, { "1.5GiB", 3u << 29 }, { "64k", 65536 }, { "2Mi", 2u << 20 },
		{ "1kb", 1000 }, { "7 B", 7 } };
	static const char *const bad[] = { "", "MiB", "4.096", "1,5GiB", "1GiB1MiB", "1 PB", "-1",
		"99999999TiB" };
	uint64_t bytes;

	(void)state;
	for (size_t i = 0; i < countof(good); i++)
		if (!quantity_parse_bytes(bytes_text(good[i].text), &bytes) || bytes != good[i].value)
			fail_msg("%s", good[i].text);
	for (size_t i = 0; i < countof(bad); i++)
		if (quantity_parse_bytes(bytes_text(bad[i]), &bytes))
			fail_msg("%s", bad[i]);
}

static void addresses_become_strict(void **state)
{
	/* As typed, for HTTP, between nodes. */
	static const char *const forms[][3] = {
		{ "host:1", "host:1", "host:1" },
		{ " localhost ", "localhost:8080", "localhost:9000" },
		{ "10.0.0.1", "10.0.0.1:8080", "10.0.0.1:9000" },
		{ "[fe80::1]", "[fe80::1]:8080", "[fe80::1]:9000" },
		{ "::1", "[::1]:8080", "[::1]:9000" },
		{ "HTTP://host:8080/", "http://host:8080", "" },
		{ "http://host", "http://host:80", "" },
		{ "https://host/", "https://host:443", "" },
		{ "unix:/run/a", "unix:/run/a", "" },
		{ "", "", "" },
		{ "8080", "", "" },
		{ "10.0.0.1.8080", "", "" },
		{ "::1:8080", "", "" },
		{ "host:", "", "" },
		{ "http://", "", "" },
		{ "http://host:8080/v1", "", "" },
	};

	(void)state;
	for (size_t i = 0; i < countof(forms); i++) {
		char *http = addr_input_http(bytes_text(forms[i][0])),
		     *peer = addr_input_peer(bytes_text(forms[i][0]));

		assert_string_equal(http != NULL ? http : "", forms[i][1]);
		assert_string_equal(peer != NULL ? peer : "", forms[i][2]);
		free(http);
		free(peer);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(files_are_lines_of_utf8),
		cmocka_unit_test(documents_are_utf8),
		cmocka_unit_test(words_lose_what_surrounds_them),
		cmocka_unit_test(a_mangled_pem_block_is_noticed),
		cmocka_unit_test(unsafe_characters_are_escaped),
		cmocka_unit_test(durations_have_many_forms),
		cmocka_unit_test(sizes_have_many_forms),
		cmocka_unit_test(addresses_become_strict),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
