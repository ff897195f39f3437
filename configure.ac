dnl Finds the compiler and the libraries; writes config.mk (for the Makefile) and config.h. `make` runs it by itself.
AC_PREREQ([2.69])
AC_INIT([holdfast], [0.17.0])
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

dnl HF_MISSING(what, Debian package): the error at the end names all that is missing.
AC_DEFUN([HF_MISSING], [hf_missing="$hf_missing
  $1 is missing; on Debian: apt-get install $2"])
hf_missing=

dnl Line numbers are enough for backtraces and profiles. Variables and types, which CFLAGS=-g adds, make the build a fifth slower.
: ${CFLAGS=-g1}
AC_PROG_CC([gcc-16 gcc])
AC_MSG_CHECKING([whether $CC is GCC 16 or later])
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[
	#if __GNUC__ < 16 || defined(__clang__)
	#error
	#endif
	]])], [AC_MSG_RESULT([yes])], [AC_MSG_RESULT([no])
	AC_MSG_ERROR([Holdfast needs GCC 16, but $CC is $($CC --version | head -n 1).
  On Debian 12 or 13, run .ci/install-gcc as root. Debian testing has it as gcc-16, and conda-forge as gcc_impl_linux-64.
  Put it first in PATH, or name it: ./configure CC='PATH --sysroot=/'])])
PROCESSOR=$($CC -dumpmachine | sed 's/-.*//')

AC_ARG_ENABLE([pgo],
	[AS_HELP_STRING([--enable-pgo], [build with link-time and profile-guided optimization, like the packages.
		With =generate, the programs record a profile])],
	[PGO=$enableval], [PGO=no])
AS_CASE([$PGO], [no|yes|generate], [],
	[AC_MSG_ERROR([--enable-pgo is "$PGO"; it must be yes, no or generate])])
dnl GCC reads only a profile of its own version.
PROFILE=release/profiles/gcc-$($CC -dumpfullversion).tar.xz
AS_IF([test "$PGO" = yes && test ! -e "$PROFILE"],
	[AC_MSG_WARN([there is no $PROFILE, so only link-time optimization is used; docs/develop/RELEASES.md says how to record one])],
	[test "$PGO" = yes], [AC_MSG_NOTICE([optimizing by $PROFILE])])
dnl The compiler knows the binutils that fit it. Its plugin finds the symbols in objects for link-time optimization.
: ${AR="$($CC -print-prog-name=ar) --plugin $($CC -print-prog-name=liblto_plugin.so)"}
: ${OBJCOPY=$($CC -print-prog-name=objcopy)}
dnl protobuf-c has deprecated protoc-c for a plugin of protoc, but does not always bring protoc along.
AC_CHECK_PROGS([PROTOC_PLUGIN], [protoc-gen-c protoc-c], [no])
AS_IF([test "$PROTOC_PLUGIN" = no], [HF_MISSING([protoc-gen-c], [protobuf-c-compiler])])
AC_CHECK_PROGS([PROTOC], [protoc], [protoc-c])

dnl With some CFLAGS, such as -Werror, autoconf makes its own tests C11.
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[_Static_assert(sizeof(void *) == 8 && sizeof(long) == 8, "");]])], [],
	[AC_MSG_ERROR([Holdfast needs a 64-bit system, and $CC does not compile for one])])

hf_variables="CC PROCESSOR AR OBJCOPY PROTOC CFLAGS CPPFLAGS LDFLAGS ALL_LIBS WEB_UI PGO PROFILE cross_compiling PACKAGE_TARNAME HF_DIRECTORIES"

ALL_LIBS=

dnl HF_LIBRARY(NAME, header, function or macro that must be there, linker flags, Debian package)
dnl .ci/packages.mk takes the names of the packages from the ends of these lines.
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
	ALL_LIBS="$ALL_LIBS $4"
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

AC_ARG_WITH([web-ui], [AS_HELP_STRING([--without-web-ui], [build without the page at /ui/, and so without its libraries])],
	[WEB_UI=$withval], [WEB_UI=yes])

dnl HF_SCRIPT(NAME, Debian's directory, files of which one must be there, Debian package): a library of the page, which is compiled in.
AC_DEFUN([HF_SCRIPT], [
	AC_ARG_VAR([$1_DIR], [directory of $4 @<:@$2@:>@])
	: ${[$1]_DIR=$2}
	AC_MSG_CHECKING([for $4 in $[$1]_DIR])
	hf_found=no
	for hf_file in $3; do
		AS_IF([test -r "$[$1]_DIR/$hf_file"], [hf_found=yes])
	done
	AC_MSG_RESULT([$hf_found])
	AS_IF([test $hf_found = no && test "$WEB_UI" != no], [HF_MISSING([$[$1]_DIR/$hf_file (not needed --without-web-ui)], [$4])])
	hf_variables="$hf_variables [$1]_DIR"
])

HF_SCRIPT([CODEMIRROR], [/usr/share/javascript/codemirror], [lib/codemirror.js], [libjs-codemirror])
HF_SCRIPT([JSDIFF], [/usr/share/nodejs/diff], [libesm/diff/array.js lib/index.mjs], [node-diff])

AS_IF([test -n "$hf_missing"], [AC_MSG_ERROR([cannot build Holdfast:$hf_missing])])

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
