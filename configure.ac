dnl Finds the compiler and the libraries; writes config.mk (for the Makefile) and config.h. `make` runs it by itself.
AC_PREREQ([2.69])
AC_INIT([holdfast], [0.2.0])
AC_CONFIG_SRCDIR([common/mem.h])
AC_CONFIG_HEADERS([config.h:build/config.h.in])

dnl HF_MISSING(what, Debian package)
AC_DEFUN([HF_MISSING], [AC_MSG_ERROR([$1 is missing; on Debian: apt-get install $2])])

: ${CFLAGS=-g}
AC_PROG_CC
AC_CHECK_TOOL([AR], [ar], [no])
AS_IF([test "$AR" = no], [HF_MISSING([ar], [binutils])])

dnl HF_LIBRARY(NAME, header, function or macro that must be there, linker flags, Debian package)
dnl The Makefile takes the names of the packages from the ends of these lines.
AC_DEFUN([HF_LIBRARY], [
	AC_MSG_CHECKING([for $2 $4])
	hf_libs=$LIBS
	LIBS="$4 $LIBS"
	AC_LINK_IFELSE([AC_LANG_PROGRAM([[
		#include <stddef.h>
		#include <stdio.h>
		#include <$2>
		]], [[
		#ifndef $3
		void *volatile address = (void *)$3;
		return address == NULL;
		#endif
		]])],
		[AC_MSG_RESULT([yes])],
		[AC_MSG_RESULT([no])
		HF_MISSING([$2 (or its library)], [$5])])
	LIBS=$hf_libs
	[$1]_LIBS="$4"
])

HF_LIBRARY([EVENT], [event2/event.h], [event_base_new], [-levent_core], [libevent-dev])
HF_LIBRARY([HTTP_PARSER], [http_parser.h], [http_parser_execute], [-lhttp_parser], [libhttp-parser-dev])
HF_LIBRARY([NNG], [nng/nng.h], [nng_strerror], [-lnng], [libnng-dev])
HF_LIBRARY([DB], [db.h], [db_env_create], [-ldb], [libdb-dev])
HF_LIBRARY([JANSSON], [jansson.h], [json_loadb], [-ljansson], [libjansson-dev])
HF_LIBRARY([CURL], [curl/curl.h], [curl_easy_perform], [-lcurl], [libcurl4-openssl-dev])
HF_LIBRARY([OPENSSL], [openssl/ssl.h], [SSL_get0_peer_certificate], [-lssl -lcrypto], [libssl-dev])
HF_LIBRARY([INIH], [ini.h], [ini_parse_file], [-linih], [libinih-dev])
HF_LIBRARY([SYSTEMD], [systemd/sd-daemon.h], [sd_notify], [-lsystemd], [libsystemd-dev])
HF_LIBRARY([XXHASH], [xxhash.h], [XXH3_128bits], [-lxxhash], [libxxhash-dev])
HF_LIBRARY([ARCHIVE], [archive.h], [archive_write_new], [-larchive], [libarchive-dev])
HF_LIBRARY([TREE], [bsd/sys/tree.h], [RB_NFIND], [], [libbsd-dev])
HF_LIBRARY([UTHASH], [uthash.h], [HASH_FIND], [], [uthash-dev])

AC_CONFIG_COMMANDS([config.mk], [cat >config.mk <<END
# Written by configure.
CC = $CC
AR = $AR
CFLAGS = $CFLAGS
CPPFLAGS = $CPPFLAGS
LDFLAGS = $LDFLAGS
EVENT_LIBS = $EVENT_LIBS
HTTP_PARSER_LIBS = $HTTP_PARSER_LIBS
NNG_LIBS = $NNG_LIBS
DB_LIBS = $DB_LIBS
JANSSON_LIBS = $JANSSON_LIBS
CURL_LIBS = $CURL_LIBS
OPENSSL_LIBS = $OPENSSL_LIBS
INIH_LIBS = $INIH_LIBS
SYSTEMD_LIBS = $SYSTEMD_LIBS
XXHASH_LIBS = $XXHASH_LIBS
ARCHIVE_LIBS = $ARCHIVE_LIBS
END
], [
CC='$CC' AR='$AR' CFLAGS='$CFLAGS' CPPFLAGS='$CPPFLAGS' LDFLAGS='$LDFLAGS'
EVENT_LIBS='$EVENT_LIBS' HTTP_PARSER_LIBS='$HTTP_PARSER_LIBS' NNG_LIBS='$NNG_LIBS' DB_LIBS='$DB_LIBS' OPENSSL_LIBS='$OPENSSL_LIBS'
JANSSON_LIBS='$JANSSON_LIBS' CURL_LIBS='$CURL_LIBS' INIH_LIBS='$INIH_LIBS' SYSTEMD_LIBS='$SYSTEMD_LIBS' XXHASH_LIBS='$XXHASH_LIBS'
ARCHIVE_LIBS='$ARCHIVE_LIBS'
])
AC_OUTPUT
