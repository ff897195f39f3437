dnl Finds the compiler and the libraries; writes config.mk (for the Makefile) and config.h. `make` runs it by itself.
AC_PREREQ([2.69])
AC_INIT([holdfast], [0.11.0])
AC_CONFIG_SRCDIR([common/mem.h])
AC_CONFIG_HEADERS([config.h:build/config.h.in])

dnl The defaults are Debian's paths.
AC_PREFIX_DEFAULT([/usr])
AS_IF([test "$prefix" = NONE], [prefix=$ac_default_prefix])
AS_IF([test "$exec_prefix" = NONE], [exec_prefix='${prefix}'])
AS_CASE([$ac_configure_args], [*"'--sysc"*|*"'-sysc"*|*"'sysconfdir="*], [],
	[AS_IF([test "$prefix" = /usr], [sysconfdir=/etc])])
AC_ARG_WITH([systemdsystemunitdir],
	[AS_HELP_STRING([--with-systemdsystemunitdir=DIR], [systemd's units @<:@PREFIX/lib/systemd/system@:>@])],
	[unitdir=$withval], [unitdir='${prefix}/lib/systemd/system'])

dnl These paths become words in the Makefile, in C and in systemd's units.
m4_define([HF_DIRECTORIES], [prefix exec_prefix bindir sbindir libexecdir sysconfdir datarootdir datadir mandir docdir unitdir])
for hf_name in HF_DIRECTORIES; do
	eval "hf_path=\$$hf_name"
	AS_CASE([$hf_path],
		[*[[!-A-Za-z0-9_/.+@~\${}]]*], [AC_MSG_ERROR([$hf_name is "$hf_path"; a path may have letters, digits and - _ / . + @ ~ only])],
		[/*|\$*|""], [],
		[AC_MSG_ERROR([$hf_name is "$hf_path"; it must be an absolute path])])
done

dnl HF_MISSING(what, Debian package)
AC_DEFUN([HF_MISSING], [AC_MSG_ERROR([$1 is missing; on Debian: apt-get install $2])])

: ${CFLAGS=-g}
AC_PROG_CC
AC_CHECK_TOOL([AR], [ar], [no])
AS_IF([test "$AR" = no], [HF_MISSING([ar], [binutils])])

AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[_Static_assert(sizeof(void *) == 8 && sizeof(long) == 8, "");]])], [],
	[AC_MSG_ERROR([Holdfast needs a 64-bit system, and $CC does not compile for one])])

hf_variables="CC AR CFLAGS CPPFLAGS LDFLAGS PACKAGE_TARNAME HF_DIRECTORIES"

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
	hf_variables="$hf_variables [$1]_LIBS"
])

HF_LIBRARY([EVENT], [event2/event.h], [event_base_new], [-levent_core], [libevent-dev])
HF_LIBRARY([HTTP_PARSER], [http_parser.h], [http_parser_execute], [-lhttp_parser], [libhttp-parser-dev])
HF_LIBRARY([NGHTTP2], [nghttp2/nghttp2.h], [nghttp2_option_set_max_continuations], [-lnghttp2], [libnghttp2-dev])
HF_LIBRARY([NNG], [nng/nng.h], [nng_strerror], [-lnng], [libnng-dev])
HF_LIBRARY([DB], [db.h], [db_env_create], [-ldb], [libdb-dev])
HF_LIBRARY([JANSSON], [jansson.h], [json_loadb], [-ljansson], [libjansson-dev])
HF_LIBRARY([CURL], [curl/curl.h], [curl_easy_perform], [-lcurl], [libcurl4-openssl-dev])
HF_LIBRARY([OPENSSL], [openssl/ssl.h], [SSL_get0_peer_certificate], [-lssl -lcrypto], [libssl-dev])
HF_LIBRARY([SYSTEMD], [systemd/sd-daemon.h], [sd_notify], [-lsystemd], [libsystemd-dev])
HF_LIBRARY([XXHASH], [xxhash.h], [XXH3_128bits], [-lxxhash], [libxxhash-dev])
HF_LIBRARY([PROTOBUF], [protobuf-c/protobuf-c.h], [protobuf_c_message_unpack], [-lprotobuf-c], [libprotobuf-c-dev])
HF_LIBRARY([ZLIB], [zlib.h], [inflateReset], [-lz], [zlib1g-dev])
HF_LIBRARY([ZSTD], [zstd.h], [ZSTD_compressStream2], [-lzstd], [libzstd-dev])
HF_LIBRARY([EXPAT], [expat.h], [XML_ParserCreate], [-lexpat], [libexpat1-dev])
HF_LIBRARY([CRYPT], [crypt.h], [crypt_gensalt_rn], [-lcrypt], [libcrypt-dev])
HF_LIBRARY([YAML], [yaml.h], [yaml_parser_load], [-lyaml], [libyaml-dev])
HF_LIBRARY([TREE], [bsd/sys/tree.h], [RB_NFIND], [], [libbsd-dev])
HF_LIBRARY([UTHASH], [uthash.h], [HASH_FIND], [], [uthash-dev])

dnl HF_SCRIPT(NAME, Debian's directory, file that must be there, Debian package): a library of the page, which is compiled in.
AC_DEFUN([HF_SCRIPT], [
	AC_ARG_VAR([$1_DIR], [directory of $4 @<:@$2@:>@])
	: ${[$1]_DIR=$2}
	AC_MSG_CHECKING([for $[$1]_DIR/$3])
	AS_IF([test -r "$[$1]_DIR/$3"], [AC_MSG_RESULT([yes])], [AC_MSG_RESULT([no])
		HF_MISSING([$[$1]_DIR/$3], [$4])])
	hf_variables="$hf_variables [$1]_DIR"
])

HF_SCRIPT([CODEMIRROR], [/usr/share/javascript/codemirror], [lib/codemirror.js], [libjs-codemirror])
HF_SCRIPT([JSDIFF], [/usr/share/nodejs/diff], [lib/index.mjs], [node-diff])

AC_OUTPUT

dnl `make` passes config.options to configure when it runs it again.
AS_IF([test -z "$HF_RUN_BY_MAKE"], [
	rm -f config.options
	test -z "$ac_configure_args" || printf '%s\n' "$ac_configure_args" >config.options
])
{
	echo "# Written by configure."
	for hf_name in $hf_variables; do
		eval "hf_value=\$$hf_name"
		printf '%s = %s\n' "$hf_name" "$hf_value"
	done
} >config.mk
