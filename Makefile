# Holdfast is built by this one file; configure.ac finds compiler and libraries and writes config.mk.
#
# Sources are found by folder. All builds are made from the same rules: build/ as shipped, build/asan/ with the
# address and undefined-behaviour sanitizers, build/fuzz/ with them and libFuzzer, by clang, build/tsan/ with
# ThreadSanitizer, and build/cover/ with counters of lines.

.DEFAULT_GOAL := all
.DELETE_ON_ERROR:
.SUFFIXES:
MAKEFLAGS += --no-builtin-rules
ifeq ($(MAKELEVEL),0)
MAKEFLAGS += -j$(shell nproc)
endif

# --- Debian packages: the libraries' names stand in configure.ac, at the end of each HF_LIBRARY and HF_SCRIPT line ---

# A build without the web UI needs no scripts.
PACKAGE_LINES = $(if $(findstring --without-web-ui,$(file <config.options)),LIBRARY,[A-Z]*)
LIBRARY_PACKAGES = $(shell sed -n 's/^HF_$(PACKAGE_LINES)(.*\[\([^]]*\)\])$$/\1/p' configure.ac)
BUILD_PACKAGES = gcc libc6-dev make autoconf lowdown protobuf-compiler protobuf-c-compiler $(LIBRARY_PACKAGES)
SITE_PACKAGES = mkdocs mkdocs-material
WHEEL_PACKAGES = python3-setuptools python3-wheel
DEB_PACKAGES = $(BUILD_PACKAGES) $(SITE_PACKAGES) $(WHEEL_PACKAGES) build-essential debhelper dh-python po-debconf
# Earlier releases, which tests and benchmarks compare with, need libarchive.
TEST_PACKAGES = libarchive-dev libcmocka-dev zsh fish nftables python3 python3-pytest python3-requests curl systemd valgrind man-db \
	iproute2 iptables libfaketime libnetfilter-queue-dev util-linux openssl python3-cryptography python3-yaml python3-fusepy e2fsprogs \
	python3-etcd3 python3-etcd3gw etcd-client python3-h2 python3-consul python3-jsonschema python3-dnslib python3-seccomp \
	strace openapi-specification age zstd jq gpg gpg-agent gpgv python3-aiohttp nodejs node-typescript
# For installing the client libraries as a user does. Other builds of Node.js than Debian's bring their own npm, and conflict with its package.
CLIENTS_PACKAGES = $(TEST_PACKAGES) $(WHEEL_PACKAGES) python3-pip python3-venv git mypy $(if $(shell command -v npm),,npm)
NSPAWN_PACKAGES = $(TEST_PACKAGES) debootstrap systemd-container
DEB_CHECK_PACKAGES = $(NSPAWN_PACKAGES) $(PATRONI_PACKAGES) git lintian
# For real filesystems, and gVisor.
SYSTEMS_PACKAGES = $(TEST_PACKAGES) libfuse3-dev mount xfsprogs btrfs-progs fscrypt runsc
# The oldest releases need libinih.
PROMISES_PACKAGES = $(TEST_PACKAGES) git libinih-dev
TIDY_PACKAGES = python3 clang-format
LINT_PACKAGES = python3 python3-pytest libcmocka-dev git clang-tidy flake8 mypy shellcheck eslint golang-go \
	golang-etcd-server-dev node-typescript valgrind libfuse3-dev python3-aiohttp
BROWSER_PACKAGES = $(TEST_PACKAGES) $(SITE_PACKAGES) chromium chromium-driver python3-selenium
BENCH_PACKAGES = libarchive-dev python3 python3-pytest python3-requests python3-cryptography wrk git golang-go golang-etcd-server-dev \
	linux-perf strace libdevel-nytprof-perl time age valgrind python3-h2 e2fsprogs iproute2 iptables libnetfilter-queue-dev
COMPATIBILITY_PACKAGES = $(TEST_PACKAGES) umoci golang-go golang-etcd-server-dev $(PATRONI_PACKAGES) chromium chromium-driver python3-selenium
PATRONI_PACKAGES = patroni python3-etcd postgresql-common libicu-dev libxml2-dev liblz4-1 tzdata
RELEASE_PACKAGES = debootstrap debian-archive-keyring git
DEMO_PACKAGES = python3 curl
FUZZ_PACKAGES = clang libclang-rt-dev python3

# These targets install what is missing. All others name it and stop, unless `deps` is given with them.
TIERS = check ci full long extra
INSTALLING = deps demo nightly $(TIERS)
PACKAGES = .ci/packages $(if $(filter $(INSTALLING),$(MAKECMDGOALS)),--install)
export MAKE_WORDS = $(strip $(MAKECMDGOALS) $(MAKEOVERRIDES))

# --- configuration ---

NOT_BUILDING = help clean distclean configure deb profile release release-sign site format unit-links
ifneq ($(filter-out $(NOT_BUILDING),$(or $(MAKECMDGOALS),all)),)
include config.mk
endif

define autoconf
@mkdir -p build
@autoheader -f 2>build/autoconf.log && autoconf -f 2>>build/autoconf.log || { cat build/autoconf.log; exit 1; }
@rm -rf autom4te.cache
endef

# config.options has the arguments of the last ./configure that was run by hand.
config.mk: configure.ac
	@$(PACKAGES) $(BUILD_PACKAGES)
	$(autoconf)
	@echo "  configure"
	@eval "HF_RUN_BY_MAKE=yes ./configure --quiet $$(cat config.options 2>/dev/null)"

# --- what is compiled from what ---

# $(call below,folders[,pattern]): the C files in them, and up to five folders deeper.
below = $(wildcard $(foreach d,$(1:/=),$(addsuffix $(or $(2),*.c),$(d)/ $(d)/*/ $(d)/*/*/ $(d)/*/*/*/ $(d)/*/*/*/*/ $(d)/*/*/*/*/*/)))

SOURCES_common := $(call below,common)
SOURCES_tests := $(wildcard tests/common/*.c)
SOURCES_daemon := $(wildcard daemon/*.c)
SOURCES_launcher := $(wildcard launcher/*.c)
SOURCES_worker := $(call below,worker) build/etcd.pb-c.c
SOURCES_ctl := $(call below,ctl) build/etcd.pb-c.c
SOURCES_sim := $(wildcard tests/sim/*.c)
SOURCES_raft := $(wildcard tests/raft/*.c)
SOURCES_load := $(wildcard tests/load/*.c)
SOURCES_linear := $(wildcard tests/linear/*.c)
FUZZ := $(patsubst tests/fuzz/%.c,%,$(wildcard tests/fuzz/*.c))
TEST_SOURCES := $(wildcard tests/*/*.c) $(call below,tests/unit)
export T
# T is a test's name, or a folder if it has a slash.
UNIT_TESTS := $(if $(findstring /,$(T)),$(call below,tests/unit/$(T),*_test.c),$(call below,tests/unit,$(or $(T),*)_test.c))

FULL_BUILDS = build build/asan build/tsan build/cover
BUILDS = $(FULL_BUILDS) build/fuzz

# A later compiler's new warning must not stop a user's build. So only the tiers of the tests take warnings for errors.
export WERROR ?= $(if $(filter $(TIERS),$(MAKECMDGOALS)),-Werror)
STRICT = $(C_DIALECT) -Wall -Wextra -Wshadow $(WERROR) -pthread -I.
# For x86, gcc clears and copies structs by string instructions, which are slow to start.
NO_STRING_INSTRUCTIONS := $(shell $(CC) -mstringop-strategy=libcall -E - </dev/null >/dev/null 2>&1 && echo -mstringop-strategy=libcall)
# -Wconversion in one build only: the sanitizers hide from gcc which values an expression can take.
# -fno-plt saves a jump in each call of a library.
FLAGS_build = -O2 -Wconversion -fno-plt $(NO_STRING_INSTRUCTIONS) $(PGO_$(PGO))
# For ./configure --enable-pgo (docs/decisions/0115). No sanitizer finds a breach of the rules of aliasing, and across files it could do harm.
PGO_generate = -fno-strict-aliasing -fprofile-generate -fprofile-update=atomic -Wl,--undefined=__gcov_dump
PGO_yes = -fno-strict-aliasing -flto=auto $(if $(wildcard $(PROFILE)),$(PGO_USE) $(PGO_INLINING))
# Nothing is optimized for size: neither what the training ran seldom or never, nor a function that has changed since.
PGO_USE = -fprofile-use -fprofile-correction -fprofile-partial-training --param=hot-bb-count-ws-permille=1000 \
	-Wno-missing-profile -Wno-coverage-mismatch
# A request passes through many small functions. These limits save another 7 % of its instructions.
PGO_INLINING = $(addprefix --param=,max-inline-insns-auto=60 max-inline-insns-single=200 inline-heuristics-hint-percent=600 inline-min-speedup=15)
# With SANITIZED, buffers move whenever they may (common/buf.h), and thresholds can be lowered (common/threshold.h).
FLAGS_build/asan = -DSANITIZED -O1 -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=all
# clang takes NULL + 0 for an overflow; C2y allows it, and so do all compilers.
FLAGS_build/fuzz = -DSANITIZED -O1 -g -fno-omit-frame-pointer -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all \
	-fno-sanitize=pointer-overflow
build/fuzz/% build/cover/%: CC = clang
build/fuzz/% build/cover/%: C_DIALECT = -std=gnu2x
# No tier compiles with clang, and a warning that only it gives must not cost a night of searching.
build/fuzz/obj/%: CFLAGS += -Wno-error
FLAGS_build/tsan = -Og -fsanitize=thread
# The sanitizers' reports need only line numbers. Full debugging information takes a fifth of the time to compile.
build/asan/% build/tsan/%: CFLAGS += -g1
# The tests' own code needs no speed, and gold links their several hundred programs in less than half the time.
build/obj/tests/unit/%: CFLAGS += -O1
# The fuzz targets are written for the sanitizers' builds, which have no -Wconversion.
build/obj/tests/fuzz/%: CFLAGS += -O1 -Wno-conversion
FAST_LINKER := $(if $(shell command -v ld.gold),-fuse-ld=gold)
build/tests/unit/% build/tests/fuzz/% build/asan/tests/%: LDFLAGS += $(FAST_LINKER)
# Tests kill most of their nodes, and gcov's counters would die with them. With %c, clang keeps them in a mapped file.
FLAGS_build/cover = -O1 -fprofile-instr-generate='$(CURDIR)/build/cover/counts/%2m%c.profraw' -fprofile-update=atomic
build/cover/obj/%: CFLAGS += -g0 -w -fcoverage-mapping -mllvm -runtime-counter-relocation

# $(call objects,directory of the build,sources)
objects = $(patsubst %.c,$(1)/obj/%.o,$(2))
link = @echo "  LD   $@"; mkdir -p $(@D); $(CC) -pthread $(if $(filter yes,$(PGO)),$(CFLAGS)) $(LDFLAGS) -Wl,--as-needed -o $@

# $(call library,build,name,sources): of an archive a program gets what it refers to.
define library
$(1)/$(2): $(call objects,$(1),$(3))
	@echo "  AR   $$@"; rm -f $$@; $$(AR) rcs $$@ $$^
DEPENDENCIES += $(patsubst %.o,%.d,$(call objects,$(1),$(3)))
endef

# $(call program,build,program,sources,libraries): the rule of one program. It is not given
# what it must not refer to: holdfastd no NNG, the simulator no event loop and no database.
define program
$(1)/$(2): $(call objects,$(1),$(3)) $(if $(filter tests/%,$(3)),$(1)/libtests.a) $(1)/libcommon.a
	$$(link) $$(FLAGS_$(1)) $$^ $(4)
PROGRAMS_$(1) += $(1)/$(2)
DEPENDENCIES += $(patsubst %.o,%.d,$(call objects,$(1),$(3)))
endef

# $(call fuzz,build,name,what drives it): the rule of one fuzz target.
define fuzz
$(1)/tests/fuzz/$(2): $(call objects,$(1),tests/fuzz/$(2).c $(filter %.c,$(3))) $(1)/libtests.a $(1)/libworker.a $(1)/libcommon.a
	$$(link) $$(FLAGS_$(1)) $(filter -%,$(3)) $$^ \
		$$(EVENT_LIBS) $$(HTTP_PARSER_LIBS) $$(NGHTTP2_LIBS) $$(JANSSON_LIBS) $$(XXHASH_LIBS) $$(OPENSSL_LIBS) $$(PROTOBUF_LIBS) $$(ZLIB_LIBS) $$(YAML_LIBS) $$(CRYPT_LIBS) $$(ZSTD_LIBS) $$(EXPAT_LIBS) -lm
FUZZ_$(1) += $(1)/tests/fuzz/$(2)
DEPENDENCIES += $(patsubst %.o,%.d,$(call objects,$(1),tests/fuzz/$(2).c $(filter %.c,$(3))))
endef

# The sets of sources, and the function `sources`. A tree without tests builds too.
-include tests/sets.mk

# The calls that the simulator watches or changes.
SIM_WRAPPED = wal_compact allowance_cost apply_entry collector_step image_scan_begin kv_limits kv_survey raft_propose \
	raft_propose_from_reserve request_take room_admit scrub_step timers_renew

define build
$(1)/obj/%.o: %.c config.mk
	@echo "  CC   $$@"; [ -d $$(@D) ] || mkdir -p $$(@D)
	@$$(CC) $$(STRICT) $$(FLAGS_$(1)) $$(DEFINES) $$(CPPFLAGS) $$(CFLAGS) -MMD -MP -c -o $$@ $$<

$(call library,$(1),libcommon.a,$(SOURCES_common))
$(call library,$(1),libtests.a,$(SOURCES_tests))
$(call library,$(1),libworker.a,$(filter-out worker/main.c worker/library_threads.c,$(SOURCES_worker)))
$(call program,$(1),holdfastd,$(SOURCES_daemon),$$(EVENT_LIBS) $$(SYSTEMD_LIBS) $$(OPENSSL_LIBS))
$(call program,$(1),etcd,$(SOURCES_launcher),$$(YAML_LIBS))
$(call program,$(1),holdfast-worker,$(SOURCES_worker),$$(EVENT_LIBS) $$(HTTP_PARSER_LIBS) $$(NGHTTP2_LIBS) $$(NNG_LIBS) $$(CRYPT_LIBS) $$(DB_LIBS) $$(JANSSON_LIBS) $$(CURL_LIBS) $$(OPENSSL_LIBS) $$(XXHASH_LIBS) $$(PROTOBUF_LIBS) $$(ZLIB_LIBS) $$(ZSTD_LIBS) $$(EXPAT_LIBS) -lm)
# holdfastctl checks a backup with the code that restores it.
$(call library,$(1),libkv.a,$(call below,$(addprefix worker/,kv etcdfile backup/chain backup/target store raft)) $(addprefix worker/replica/,state/apply_entry.c datadir/identity.c datadir/checked_file.c))
$(1)/holdfastctl: $(1)/libkv.a
$(call program,$(1),holdfastctl,$(SOURCES_ctl),$(1)/libcommon.a $$(CURL_LIBS) $$(JANSSON_LIBS) $$(ZLIB_LIBS) $$(XXHASH_LIBS) $$(NGHTTP2_LIBS) $$(PROTOBUF_LIBS) $$(OPENSSL_LIBS) $$(DB_LIBS) $$(ZSTD_LIBS) $$(EXPAT_LIBS) -lm)
$(call program,$(1),tests/sim,$(SOURCES_sim) $(call sources,@sim),$$(ZSTD_LIBS) $$(XXHASH_LIBS) $$(JANSSON_LIBS) $$(PROTOBUF_LIBS) $$(ZLIB_LIBS) $$(OPENSSL_LIBS) -lm $(foreach f,$(SIM_WRAPPED),-Xlinker --wrap=$(f)))
$(call program,$(1),tests/raft-script,$(SOURCES_raft) $(call below,worker/raft),)
$(call program,$(1),holdfast-load,$(SOURCES_load),$$(EVENT_LIBS) $$(HTTP_PARSER_LIBS) $$(JANSSON_LIBS) -levent_openssl $$(OPENSSL_LIBS) -lm)
$(call program,$(1),linear,$(SOURCES_linear),)
$(call program,$(1),tools/print_conf,tools/print_conf.c,)
$(call program,$(1),tools/print_limits,tools/print_limits.c,)
$(call program,$(1),tools/print_man,tools/print_man.c,)
$(call program,$(1),tests/bench/ipc,tests/bench/ipc.c,$$(EVENT_LIBS) $$(NNG_LIBS))
$(call program,$(1),tests/bench/floor,tests/bench/floor/floor.c,)
$(call program,$(1),tests/bench/day,tests/bench/day.c tests/common/folder.c $(call sources,@heart worker/store/),$$(DB_LIBS) $$(XXHASH_LIBS) $$(OPENSSL_LIBS))
$(1)/tests/bench/deltas: $(1)/libkv.a
$(call program,$(1),tests/bench/deltas,tests/bench/deltas.c tests/common/chain_log.c tests/common/mem_table.c,$(1)/libcommon.a $$(XXHASH_LIBS) $$(OPENSSL_LIBS) $$(DB_LIBS) $$(ZSTD_LIBS))
$(call program,$(1),tests/nemesis/delay,tests/nemesis/delay.c,-lnetfilter_queue)
$(call program,$(1),tests/system/tool/rot,tests/system/tool/rot.c $(call below,worker/kv worker/store),$$(DB_LIBS) $$(XXHASH_LIBS))
$(call program,$(1),tests/system/tool/uncount,tests/system/tool/uncount.c $(call below,worker/kv worker/store),$$(DB_LIBS) $$(XXHASH_LIBS))
# What stands in for a worker in the tests of the supervisor.
$(foreach c,$(wildcard tests/system/*.c),
$(call program,$(1),$(c:%.c=%),$(c) worker/worker.c,$$(EVENT_LIBS) $$(NNG_LIBS)))
endef
$(foreach b,$(BUILDS),$(eval $(call build,$(b))))

# GCC looks for the profile of an object beside it. Counts that an earlier configuration has left must not be among them.
ifeq ($(PGO),yes)
$(call objects,build,$(call below,common ctl daemon launcher release worker) build/etcd.pb-c.c): build/profile.unpacked
build/profile.unpacked: $(wildcard $(PROFILE)) config.mk
	@mkdir -p build/obj; find build/obj -name '*.gcda' -delete
	@$(if $(wildcard $(PROFILE)),tar -x --no-same-owner -f $(PROFILE) -C build/obj &&) touch $@
# The linker's --wrap does not reach a call that has been inlined, so the tests that use it would lose their checks. The others
# may link the optimized objects, as the release's tests for arm64 do.
.PHONY: without-pgo
$(call objects,build,$(shell grep -l __wrap_ /dev/null $(filter tests/unit/% tests/sim/%,$(TEST_SOURCES)))) $(TIERS) quick: | without-pgo
without-pgo: ; @echo "the simulator and some unit tests need a tree without --enable-pgo; run ./configure without it" >&2; exit 1
endif

# All programs in one file (docs/decisions/0088). A release links build/one/holdfast.o statically, and the tests link it to the shared
# libraries. The objects hide their symbols, because the programs have names in common with each other and with libsystemd's archive.
ONE_PARTS = ctl daemon launcher worker
$(foreach p,$(ONE_PARTS),$(eval build/one/$(p).o: $(call objects,build,$(filter-out worker/library_threads.c,$(SOURCES_$(p))))))
build/one/ctl.o: build/libkv.a
# The worker gets its own copy of common/, so that link-time optimization can inline from it.
build/one/worker.o: build/libcommon.a
RELINK = $(CC) -r $(if $(filter yes,$(PGO)),$(FLAGS_build) $(CFLAGS) -flinker-output=nolto-rel)
$(ONE_PARTS:%=build/one/%.o): build/one/%.o:
	@echo "  LD   $@"; mkdir -p $(@D); $(RELINK) -o $@ $(sort $(filter %.o,$^)) $(filter %.a,$^)
	@$(OBJCOPY) --redefine-sym main=$*_main --keep-global-symbol=$*_main $@
build/one/holdfast.o: $(call objects,build,release/main.c worker/library_threads.c) $(ONE_PARTS:%=build/one/%.o) build/libcommon.a
	@echo "  LD   $@"; $(RELINK) -o $@ $^
	@$(OBJCOPY) --keep-global-symbol=main --keep-global-symbol=sysconf $@
build/one/holdfastd: build/one/holdfast.o
	$(link) $^ $(ALL_LIBS) -lm
DEPENDENCIES += build/obj/release/main.d
system-needs: build/one/holdfastd

# What `holdfastd --version` adds to the version: +COMMIT in a checkout that is not at a version's tag, else nothing. Where git
# refuses to say, as for root in another user's checkout, it stays as it is.
build/commit: git-head
	@mkdir -p $(@D); commit=; \
	if [ -e .git ] && ! git describe --exact-match --match 'v*' >/dev/null 2>&1; then \
		commit=$$(git log -1 --format=+%h 2>/dev/null) || [ ! -e $@ ] || exit 0; \
	fi; \
	[ -e $@ ] && [ "$$(cat $@)" = "$$commit" ] || echo "$$commit" >$@
.PHONY: always git-head
$(foreach b,$(FULL_BUILDS),$(b)/obj/daemon/main.o): build/commit
$(foreach b,$(FULL_BUILDS),$(b)/obj/daemon/main.o): DEFINES += -DCOMMIT='"$(shell cat build/commit)"'

# The paths that the programs know. holdfastd also knows the way from its own directory to its worker's.
WORKERDIR = $(libexecdir)/holdfast
$(foreach b,$(FULL_BUILDS),$(b)/obj/daemon/%.o $(b)/obj/ctl/%.o): DEFINES += -DSYSCONFDIR='"$(sysconfdir)"'
$(foreach b,$(FULL_BUILDS),$(b)/obj/launcher/holdfastd.o $(b)/obj/ctl/setup/service.o): DEFINES += -DSBINDIR='"$(sbindir)"'
$(foreach b,$(FULL_BUILDS),$(b)/obj/daemon/spawn.o): DEFINES += -DWORKERDIR='"$(WORKERDIR)"' \
	-DWORKERDIR_FROM_SBINDIR='"$(shell realpath -ms --relative-to=$(sbindir) $(WORKERDIR))"'

# The page at /ui/, as rows of C. The folder is a prerequisite, so that a removed file is noticed.
UI_FILES := $(sort $(wildcard $(addprefix worker/api/ui/*.,html css js svg)))
# Its libraries, as NAME:FILE. jsdiff 8 has no bundle, but two of its modules are enough.
UI_LIBRARIES = $(if $(wildcard $(JSDIFF_DIR)/lib/index.mjs),lib/jsdiff.js:$(JSDIFF_DIR)/lib/index.mjs, \
		lib/jsdiff.js:$(JSDIFF_DIR)/libesm/diff/array.js lib/base.js:$(JSDIFF_DIR)/libesm/diff/base.js) \
	lib/codemirror.js:$(CODEMIRROR_DIR)/lib/codemirror.js \
	lib/codemirror.css:$(CODEMIRROR_DIR)/lib/codemirror.css \
	lib/codemirror-javascript.js:$(CODEMIRROR_DIR)/mode/javascript/javascript.js
ifeq ($(WEB_UI),no)
UI_FILES := build/without-ui/index.html
UI_LIBRARIES =
$(UI_FILES):
	@mkdir -p $(@D); echo '<!doctype html><title>Holdfast</title>This node was built without the web UI.' >$@
endif
build/ui_files.def: $(UI_FILES) worker/api/ui config.mk $(wildcard $(foreach f,$(UI_LIBRARIES),$(lastword $(subst :, ,$(f)))))
	@echo "  GEN  $@"; mkdir -p $(@D)
	@set -e; for f in $(foreach f,$(UI_FILES),$(notdir $(f)):$(f)) $(UI_LIBRARIES); do \
		name=$${f%%:*}; file=$${f#*:}; test -r $$file || { echo "$$file is missing" >&2; exit 1; }; \
		echo "{ \"$$name\", TYPE_$${name##*.},"; od -An -v -to1 $$file | sed 's/ /\\/g; s/.*/"&"/'; echo "},"; \
	done >$@
$(foreach b,$(BUILDS),$(b)/obj/worker/api/native/ui.o): build/ui_files.def

build/alerts.def: etc/monitoring/alerts.yml
	@mkdir -p $(@D); od -An -v -tu1 $< | sed 's/[0-9][0-9]*/&,/g' >$@
$(foreach b,$(BUILDS),$(b)/obj/ctl/setup/templates.o): build/alerts.def

# The parts of /openapi.json, likewise.
build/openapi_parts.def: $(sort $(wildcard worker/api/openapi/*.json)) worker/api/openapi
	@echo "  GEN  $@"; mkdir -p $(@D)
	@for f in $(filter %.json,$^); do echo "{ \"$$f\","; od -An -v -to1 $$f | sed 's/ /\\/g; s/.*/"&"/'; echo "},"; done >$@
$(foreach b,$(BUILDS),$(b)/obj/worker/api/native/openapi_source.o): build/openapi_parts.def

# etcd's messages as C. Before its first compilation, nothing says which source includes the header.
build/%.pb-c.c build/%.pb-c.h: worker/api/etcd/%.proto
	@$(PACKAGES) protobuf-c-compiler
	@echo "  GEN  build/$*.pb-c.c"; mkdir -p build; $(PROTOC) --proto_path=$(<D) --c_out=build $<
$(foreach b,$(BUILDS),$(call objects,$(b),$(call below,ctl worker tests))): | build/etcd.pb-c.h
.SECONDARY: build/etcd.pb-c.c

FUZZ_COMMON = tests/fuzz/common/fuzz.c tests/fuzz/common/quiet_log.c $(FUZZED_$(t))
# What a target needs that is in no library.
FUZZED_etcd_answers = ctl/etcd/pieces.c ctl/etcd/copy.c
FUZZED_etcd_config = launcher/config_file.c launcher/settings.c launcher/go_values.c
FUZZED_kubernetes = ctl/data/kubernetes_object.c
FUZZED_etcd_bolt = tests/fuzz/common/etcd_file.c
FUZZED_etcd_wal = $(FUZZED_etcd_bolt)
FUZZED_import = $(filter-out %/import.c %/source.c,$(wildcard ctl/import/*.c))
$(foreach b,build build/asan build/cover,$(foreach t,$(FUZZ),$(eval $(call fuzz,$(b),$(t),$(FUZZ_COMMON) tests/fuzz/common/driver.c))))
$(foreach t,$(FUZZ),$(eval $(call fuzz,build/fuzz,$(t),$(FUZZ_COMMON) -fsanitize=fuzzer)))

# What a test preloads into a node's processes.
PRELOADS := $(patsubst %.c,build/%.so,$(wildcard tests/*/preload/*.c))
build/%.so: %.c config.mk
	@echo "  LD   $@"; mkdir -p $(@D)
	@$(CC) $(STRICT) -O2 -fPIC -shared -o $@ $< -ldl
VOLATILE_DISK = build/tests/power/real/volatile_disk
$(VOLATILE_DISK): build/obj/tests/power/real/volatile_disk.o build/libcommon.a
	$(link) $^ -lfuse3
build/obj/tests/power/real/volatile_disk.o: | packages-systems
# It includes a header of valgrind.
LOCKSTEP = build/tests/bench/preload/lockstep.so
$(LOCKSTEP): | packages-valgrind

# A unit test links what its comment "links:" names and nothing else; tests/sets.mk explains the names. Here is one word for
# each test: its own source and those names, joined by |.
UNIT_LINKS := $(shell awk ' \
	FNR == 1 { on = 0; printf "%s%s", NR == 1 ? "" : "\n", FILENAME } \
	/links:/ { on = 1; sub(/.*links:/, "") } \
	on { for (i = 1; i <= NF; i++) if ($$i ~ /^[a-z].*(\.c|\/)$$|^[-@!]/) printf "|%s", $$i } \
	/\*\// { on = 0 }' $(UNIT_TESTS) /dev/null)
links_of = $(call expanded,$(subst |, ,$(1)))
# $(call unit,build,name,sources,flags)
define unit
$(1)/tests/unit/$(2): $(call objects,$(1),$(3)) tests/sets.mk
	$$(link) $$(FLAGS_$(1)) $$(filter %.o,$$^) $(4) $$(NGHTTP2_LIBS) $$(PROTOBUF_LIBS) $$(ZLIB_LIBS) $$(CRYPT_LIBS) $$(OPENSSL_LIBS) -lcmocka
UNIT_$(1) += $(1)/tests/unit/$(2)
endef
# $(call units,name,sources,flags): its rules in all builds.
units = $(foreach b,$(FULL_BUILDS),$(eval $(call unit,$(b),$(1),$(2),$(3))))
units_of = $(call units,$(basename $(notdir $(firstword $(1)))),$(call sources,$(1)),$(filter -%,$(1)))
$(foreach t,$(UNIT_LINKS),$(call units_of,$(call links_of,$(t))))
# All else that they link belongs to a program, whose rule has added it.
DEPENDENCIES += $(foreach b,$(FULL_BUILDS),$(patsubst %.c,$(b)/obj/%.d,$(call below,tests/unit)))

-include $(sort $(DEPENDENCIES))

# --- targets ---

COMPLETIONS = $(addprefix build/completion/,bash zsh fish)
PRINT_COMPLETION = holdfastctl --config /dev/null completion $(@F)
# A cross build cannot run holdfastctl, so there the shell asks it when it loads the completion.
LOADER_bash = 'eval "$$($(PRINT_COMPLETION))"'
LOADER_zsh = '\#compdef holdfastctl' $(LOADER_bash) '_holdfastctl "$$@"'
LOADER_fish = '$(PRINT_COMPLETION) | source'
$(COMPLETIONS): build/holdfastctl
	@mkdir -p $(@D); $(if $(filter yes,$(cross_compiling)),printf '%s\n' $(LOADER_$(@F)),build/$(PRINT_COMPLETION)) >$@

.PHONY: all
all: $(filter build/holdfastd build/holdfast-worker build/holdfastctl build/etcd,$(PROGRAMS_build)) $(COMPLETIONS) ## builds holdfastd, holdfast-worker, holdfastctl and etcd in build/

.PHONY: help
HELP = Build:all,deps,configure,demo,install,uninstall,deb,image,release,profile,site,clean Develop:format,generate,tidy,lint,quick \
	Test:check,ci,full,promises Search:nightly,mutants,cover,bench
help:
	@awk -F ':.*## ' -v groups='$(HELP)' '/^[a-z][a-z_.-]*:.*## / { text[$$1] = $$2 } \
		END { for (g = 1; g <= split(groups, group, " "); g++) { n = split(group[g], name, "[:,]"); print name[1] ":"; \
			for (i = 2; i <= n; i++) printf "  make %-10s %s\n", name[i], text[name[i]]; print "" } }' $(firstword $(MAKEFILE_LIST))
	@echo "The tiers take ONLY='unit system:join worker/log/' for some kinds, jobs or folders. tests/README.md names the kinds."

.PHONY: configure
configure: ## makes ./configure, for other paths or another compiler; `make` keeps its arguments
	@$(PACKAGES) autoconf
	$(autoconf)

.PHONY: deps
deps: ## installs the Debian packages that the build needs, and with `make deps TARGET` those of that target
	@$(PACKAGES) $(BUILD_PACKAGES)

.PHONY: packages-cover packages-valgrind packages-test packages-nspawn packages-tidy packages-lint packages-bench packages-demo packages-fuzz packages-browser packages-compatibility packages-systems packages-promises
.PHONY: packages-deb-check packages-release-check packages-clients
packages-test: ; @$(PACKAGES) $(TEST_PACKAGES)
packages-valgrind: ; @$(PACKAGES) valgrind
packages-nspawn: ; @$(PACKAGES) $(NSPAWN_PACKAGES)
packages-browser: ; @$(PACKAGES) $(BROWSER_PACKAGES)
packages-systems: ; @$(PACKAGES) $(SYSTEMS_PACKAGES)
packages-promises: ; @$(PACKAGES) $(PROMISES_PACKAGES)
packages-deb-check: ; @$(PACKAGES) $(DEB_CHECK_PACKAGES)
packages-release-check: ; @$(PACKAGES) $(NSPAWN_PACKAGES) $(BROWSER_PACKAGES) $(SYSTEMS_PACKAGES) $(RELEASE_PACKAGES)
packages-clients: ; @$(PACKAGES) $(CLIENTS_PACKAGES)
packages-tidy: ; @$(PACKAGES) $(TIDY_PACKAGES)
packages-lint: ; @$(PACKAGES) $(LINT_PACKAGES)
packages-bench: ; @$(PACKAGES) $(BENCH_PACKAGES)
packages-compatibility: ; @$(PACKAGES) $(COMPATIBILITY_PACKAGES)
packages-cover: ; @$(PACKAGES) $(BROWSER_PACKAGES) $(FUZZ_PACKAGES) llvm acl
packages-demo: ; @$(PACKAGES) $(DEMO_PACKAGES)
# Without them it goes on with what there is.
packages-fuzz: ; @$(PACKAGES) $(FUZZ_PACKAGES) || :

$(foreach b,$(FULL_BUILDS),$(call objects,$(b),$(TEST_SOURCES))): | packages-test
ALL_SOURCES = $(call below,common ctl daemon launcher tests worker) build/etcd.pb-c.c
$(call objects,build/fuzz,$(ALL_SOURCES)): | packages-fuzz packages-test
$(call objects,build/cover,$(ALL_SOURCES)): | packages-cover

# Debian 12 has promtool only in the server's package, whose installation would open port 9090 for good. Debian 13 has it apart.
build/prometheus: | packages-test
	@echo "  GET  $@"; rm -rf $@.both; .ci/unpack prometheus $@.both
	@cd $@.both; [ -e usr/bin/promtool ] || { ../../.ci/unpack promtool tool && mv tool/usr/bin/promtool usr/bin; }
	@mv -T $@.both $@
system-needs mutants: | $(if $(shell command -v prometheus >/dev/null && command -v promtool),,build/prometheus)
# Likewise etcd, which would open port 2379.
build/etcd-server: | packages-test
	@echo "  GET  $@"; .ci/unpack etcd-server $@
.PHONY: etcd-server
etcd-server nightly mistakes system-needs mutants promises: | $(if $(shell command -v etcd),,build/etcd-server)

UNIT := $(UNIT_build) $(UNIT_build/asan)
SHIPPED = $(PROGRAMS_build) $(PRELOADS) $(UNIT_build)

# tests/run and tests/demo start a make of their own, so no other goal may build the same files meanwhile. As the last goal, they
# wait for the others. Anywhere else, the goals are made one after the other.
OTHER_GOALS := $(filter-out $(lastword $(MAKECMDGOALS)),$(MAKECMDGOALS))
ifneq ($(filter $(TIERS) demo,$(OTHER_GOALS)),)
.NOTPARALLEL:
OTHER_GOALS :=
endif
BEGAN := $(shell date +%s)
.PHONY: $(TIERS)
check: ## the basic tests, in five minutes and without root
ci: ## what .ci/run runs after `make check`: crashes, sanitizers, nemeses, linters and most system tests; takes root
full: ## every test with a fixed seed, the packages, the release and real clients; resumes where it stopped; takes root
$(TIERS): | packages-test $(OTHER_GOALS)
	@set -f; FILES= exec tests/run --build --tier $@ --began $(BEGAN) $(ONLY)

# What the jobs of each kind need.
.PHONY: system-programs $(addsuffix -needs,system sanitized nemesis power-real tidy mutants deb-check release-check)
node_programs = $(filter $(addprefix $(1)/,holdfast% etcd linear tests/system/%),$(PROGRAMS_$(1)))
system-programs: all $(call node_programs,build) $(PRELOADS)
system-needs: system-programs
sanitized-needs: system-needs $(call node_programs,build/asan)
nemesis-needs: system-programs build/tests/nemesis/delay
power-real-needs: all $(PRELOADS) $(VOLATILE_DISK)
tidy-needs: build/etcd build/holdfastctl build/tools/print_conf build/tools/print_limits build/tools/print_man
mutants-needs: system-needs $(SHIPPED) | packages-browser
deb-check-needs: all build/holdfast-load build/linear $(LOCKSTEP) | packages-deb-check
	@tests/deb/packages.py
# A run that resumes keeps the release, if that is of the same commit and variables.
RELEASE_MADE_OF = $$(git describe --always --abbrev=40) $(SOURCE_URL) $(ARCHITECTURES) $(CLIENT_TOOLS) $$(cksum build/release/SHA256SUMS 2>&1)
release-check-needs: system-needs | packages-release-check
	@[ "$$(cat build/release.made 2>&1)" = "$(RELEASE_MADE_OF)" ] || { release/build && echo "$(RELEASE_MADE_OF)" >build/release.made; }

.PHONY: nightly nightly-arguments
NIGHTLY_RUN = tests/nightly/run $(MINUTES:%=--minutes %) $(SEED:%=--seed %) $(if $(ONLY),--only $(ONLY))
NIGHTLY_FUZZERS = $(if $(filter fuzzers,$(or $(ONLY),fuzzers)),$(FUZZ_build/fuzz) $(FUZZ_build/asan))
nightly-arguments: ; @$(PACKAGES) python3 && $(NIGHTLY_RUN) --check
nightly: nightly-arguments $(PROGRAMS_build) $(PRELOADS) $(VOLATILE_DISK) $(NIGHTLY_FUZZERS) | packages-systems ## simulation, fuzzers, nemeses, power cuts and erring operators with fresh seeds, for MINUTES=n (120); ONLY='power fuzzers' for some; SEED=n repeats a run; takes root
	@$(NIGHTLY_RUN)

.PHONY: quick
quick: all build/tests/raft-script build/tests/sim | packages-test ## before a commit: runs the tests of what changed, the Raft scripts and a few seeds, in one build
	@$(MAKE) -s --no-print-directory FULL_BUILDS= unit-links >build/unit_links
	@tests/quick/choose build/unit_links >build/quick
	@$(MAKE) -s --no-print-directory PACKAGES='$(PACKAGES)' MAKE_WORDS=quick build/tests/sim \
		$$(sed -n 's|^unit:|build/tests/unit/|p; s|^system:ui:.*|system-needs packages-browser|p; s|^system:.*|system-needs|p' build/quick)
	@tests/run --quick build/quick

.PHONY: unit
unit: $(UNIT) | packages-test ## the unit tests, in both builds; T=wal for one, T=worker/log/ for those of a folder
	@tests/run unit

.PHONY: unit-links
unit-links: ## a line for each unit test, with its source and what it links; T as for unit
	@:$(foreach t,$(UNIT_LINKS),$(info $(strip $(call links_of,$(t)))))

.PHONY: raft-scripts
raft-scripts: $(filter %/raft-script,$(PROGRAMS_build) $(PROGRAMS_build/asan)) | packages-test ## the scripts of the Raft core, tests/raft/*.txt
	@tests/run raft

.PHONY: raft-update
raft-update: $(filter %/raft-script,$(PROGRAMS_build)) ## writes their transcripts anew, to be reviewed like code
	@build/tests/raft-script --update $(sort $(wildcard tests/raft/*.txt))

.PHONY: fuzz
fuzz: packages-fuzz $(FUZZ_build/asan) ## explores with every decoder that sees bytes from outside; MINUTES=n (10)
	@set -e; build=build/asan; \
	if echo 'int LLVMFuzzerTestOneInput(void); int LLVMFuzzerTestOneInput(void) { return 0; }' | \
		clang -fsanitize=fuzzer -x c -o build/has_libfuzzer - 2>/dev/null; then build=build/fuzz; \
	else echo "no clang with libFuzzer: mutations are blind"; fi; \
	$(MAKE) -s --no-print-directory $(FUZZ:%=$$build/tests/fuzz/%); \
	tests/fuzz/run $$build/tests/fuzz $(or $(MINUTES),10)

.PHONY: fuzz-corpus
fuzz-corpus: $(FUZZ_build) $(FUZZ_build/asan) ## the inputs that are kept, tests/fuzz/corpus, and mutations of them
	@tests/run fuzz

.PHONY: sim
sim: $(filter %/sim,$(PROGRAMS_build) $(PROGRAMS_build/asan)) | packages-test ## the simulation of all tiers; SEED=n tells the story of one universe
	@$(if $(SEED),build/tests/sim --seed $(SEED) --verbose,tests/run sim)

.PHONY: cover
cover: $(PROGRAMS_build/cover) $(UNIT_build/cover) $(FUZZ_build/cover) system-needs ## which lines of each folder the tests reach, system tests included; ONLY='system:join' adds to the last counts
	@set -f; tests/coverage/run $(ONLY)

.PHONY: mutants
mutants: $(if $(M)$(COMPILE),,$(SHIPPED)) | packages-test ## deliberate bugs, each of which the tests must find; M=name for one, M=worker/log/ for those of a folder
	@tests/mutants/run $(if $(SEEDS),--seeds $(SEEDS)) $(if $(ALL),--all) $(if $(COMPILE),--compile) $(M)

.PHONY: soak
soak: $(filter build/tests/sim,$(PROGRAMS_build)) | packages-test ## the simulation with fresh seeds on all cores, for MINUTES=n (30); SEED=n for the first
	@tests/soak $(or $(MINUTES),30) $(SEED)

.PHONY: system
system: system-needs | packages-browser packages-clients ## the tests with real processes
	@tests/run system

.PHONY: browser
browser: build/holdfastd build/holdfast-worker build/holdfastctl | packages-browser ## in Chromium: the page at /ui/, with screenshots in build/screenshots, and attacks by other sites
	@/usr/bin/python3 -B -m pytest -q -s -p no:cacheprovider tests/system/worker/api/ui/*_test.py tests/system/worker/api/in_chromium_test.py

.PHONY: compatibility
compatibility: all build/holdfast-load | packages-compatibility ## Kubernetes, Terraform and other clients of etcd and Consul on Holdfast; T=name for one; installs them from conda-forge and Debian 13 into build/programs, or PROGRAMS=folder
	@echo "Missing programs are installed into $(or $(PROGRAMS),build/programs): from conda-forge by micromamba, and from Debian 13."
	@tests/run compatibility

.PHONY: promises
promises: all | packages-promises ## the programs of the previous release, and the data of all, on this build; FROM='commits' for others; builds them in build/releases, or RELEASES_DIR=folder
	@tests/run promises

.PHONY: nemesis
nemesis: nemesis-needs | packages-test ## what is done to nodes while clients record histories, for MINUTES=n (20); SEED=n repeats what was drawn; TLS=yes|no and ACCESS=yes|no for all clusters; NAMES=mixed|holdfastd|etcd for the nemeses of DNS names; takes root
	@tests/nemesis/run $(if $(MINUTES),--minutes $(MINUTES)) $(if $(TLS),--tls $(TLS)) $(if $(ACCESS),--access $(ACCESS)) $(if $(NAMES),--names $(NAMES)) $(if $(SEED),--seed $(SEED))

.PHONY: mistakes
mistakes: all | packages-test ## the manual's procedures for a swap, a restore and a standby, with every single mistake of an operator; ONLY=pattern for some
	@tests/mistakes/run $(if $(ONLY),--only '$(ONLY)')

.PHONY: power
power: $(filter build/holdfast% %/uncount,$(PROGRAMS_build)) $(PRELOADS) | packages-test ## real nodes under simulated power loss, CUTS=n (200), and killed in KILLS=n calls (60); SEED=n draws the same
	@tests/power/run --cuts $(or $(CUTS),200) --kills $(or $(KILLS),60) $(if $(SEED),--seed $(SEED))

.PHONY: power-real
power-real: power-real-needs | packages-systems ## a node under power cuts on the kernel's FILESYSTEM=name (ext4), CUTS=n (100); WITH=--help names the further flags; takes root
	@tests/power/real/run $(or $(FILESYSTEM),ext4) $(or $(CUTS),100) $(if $(SEED),--seed $(SEED)) $(WITH)

.PHONY: sanitized
sanitized: sanitized-needs | packages-test ## some of them with the sanitizers' build, whose leak checker is asked too
	@tests/run sanitized

.PHONY: tsan
TSAN_TESTS := $(basename $(notdir $(shell grep -l '^/\* tsan:' $(UNIT_TESTS) /dev/null)))
tsan: all build/tsan/holdfastd build/tsan/holdfast-worker $(TSAN_TESTS:%=build/tsan/tests/unit/%) | packages-test ## data races: lanes, the deputy and three real nodes under ThreadSanitizer
	@tests/run tsan

.PHONY: valgrind
valgrind: $(filter build/holdfast% build/tests/system/%,$(PROGRAMS_build)) | packages-test ## a whole node under valgrind, 3,000 requests, a stop: what was lost (one of the system tests)
	@/usr/bin/python3 -m pytest -q -s -p no:cacheprovider tests/system/worker/valgrind_test.py

.PHONY: nspawn
nspawn: all | packages-nspawn ## the service under a real systemd, in a container, and the nodes of docker/; takes root, and the network once
	@tests/run nspawn:all && tests/run nspawn:init && tests/run nspawn:disaster

.PHONY: deb
deb: ## builds the Debian packages in build/deb
	@$(PACKAGES) $(DEB_PACKAGES) $(and $(filter deps,$(MAKECMDGOALS)),$(wildcard .git),git)
	@debian/build

IMAGE = localhost/holdfast/etcd:$(shell build/etcd --version | sed -n 's/^etcd Version: //p')-0
.PHONY: image
image: all ## the OCI archive build/holdfast-etcd.tar, with the program etcd; IMAGE=name:tag names the image, WITH='files' adds programs
	@$(PACKAGES) umoci ca-certificates
	@docker/etcd-image build/holdfast-etcd.tar $(IMAGE) build/etcd build/holdfastd build/holdfast-worker build/holdfastctl $(WITH)

.PHONY: release
release: ## the static program of the last commit in tarballs and images, and the client libraries, in build/release; ARCHITECTURES=amd64 for one; CLIENT_TOOLS=folder adds etcdctl; takes root and the network
	@$(PACKAGES) $(RELEASE_PACKAGES)
	@release/build

.PHONY: profile
profile: | packages-bench ## records the profiles by which the packages and the release are optimized, in release/profiles; takes root and the network
	@$(PACKAGES) $(RELEASE_PACKAGES) $(BUILD_PACKAGES) dpkg-dev xz-utils
	@release/profile

.PHONY: release-sign
release-sign: ## signs the checksums of the release in FOLDER=path (build/release) with the OpenPGP key KEY=fingerprint
	@$(PACKAGES) gpg gpg-agent
	@release/sign "$${FOLDER:-build/release}" "$$KEY"

.PHONY: release-check
release-check: | packages-nspawn ## tries what `make release` has written; T=name for a part; takes root
	@/usr/bin/python3 -B -m pytest -v -s -p no:cacheprovider tests/release/$(or $(T),*)_test.py

.PHONY: deb-check
deb-check: deb-check-needs ## the packages of the last commit in a clean Debian; T=build|etcd|install|optimized|upgrade for a part; FROM=commit upgrades from that instead of the newest release; takes root and the network
	@/usr/bin/python3 -B -m pytest -v -s -p no:cacheprovider tests/deb/$(or $(T),*)_test.py

.PHONY: site
site: ## builds the manual as a searchable site in build/site; it needs no server and no network
	@$(PACKAGES) $(SITE_PACKAGES)
	@echo "  GEN  build/site/index.html"; tools/site/build.py build/site

OVERVIEWS = build/holdfast-cluster.7 build/holdfast-http.7
build/holdfast-cluster.7: SUMMARY = runbooks, and how to operate a cluster of Holdfast
build/holdfast-cluster.7: $(patsubst %,docs/operate/%.md,RUNBOOKS OPERATIONS CLUSTER CERTIFICATES BY-HAND NAMES MONITORING BACKUP CONTINUOUS-BACKUP STORAGE PROXIES UPGRADING)
build/holdfast-http.7: SUMMARY = the HTTP API of Holdfast
build/holdfast-http.7: $(patsubst %,docs/use/%.md,HTTP KEYS HISTORY TRANSACTIONS WATCHES LOCKS) $(patsubst %,docs/operate/%.md,ACCESS ADMIN)
$(OVERVIEWS): build/%.7: tools/print_man
	@$(PACKAGES) lowdown
	@echo "  GEN  $@"; mkdir -p $(@D); tools/print_man $* '$(SUMMARY)' $(filter %.md,$^) >$@
system-needs install: $(OVERVIEWS)

etc/holdfast.conf: build/tools/print_conf
	@build/tools/print_conf >$@

docs/man/holdfast.conf.5 docs/man/holdfastd.8: build/tools/print_man
	@build/tools/print_man $(subst .,,$(suffix $@)) >$@

# The page is no target, because only a part of it is generated.
.PHONY: generate-limits
generate-limits: build/tools/print_limits
	@$< docs/operate/FAIRNESS.md >build/FAIRNESS.md && cp build/FAIRNESS.md docs/operate/

docs/man/holdfastctl.1: build/holdfastctl
	@$< --config /dev/null manual >$@

docs/man/etcd.1: build/etcd
	@$< --manual >$@

docs/move/ETCD-MODE.md: tools/print_etcd_mode common/conf/etcd_mode.def common/conf/option.def
	@$< >$@

# A chart can read only its own files, and Helm would warn of a symbolic link at every command.
etc/helm/holdfast/alerts.yml: always
	@cp etc/monitoring/alerts.yml $@

docs/decisions/README.md: always
	@tools/print_decisions >$@

.PHONY: generate
generate: etc/helm/holdfast/alerts.yml docs/decisions/README.md
generate: docs/move/ETCD-MODE.md docs/man/etcd.1 docs/man/holdfastctl.1 etc/holdfast.conf docs/man/holdfast.conf.5 docs/man/holdfastd.8 generate-limits ## what is kept in the tree and made from tables: etc/holdfast.conf, the manual

.PHONY: tidy
tidy: tidy-needs | packages-tidy ## layering, dead prototypes, generated files, formatting, and the tiers' budgets
	@tests/run tidy

.PHONY: lint
lint: compile_commands.json | packages-lint ## clang-tidy, flake8, mypy, shellcheck, eslint, gofmt, go vet and tsc on what has changed since the previous release; FILES='a b' for some files or folders
	@tests/run lint:changed

compile_commands.json: always build/commit build/alerts.def build/ui_files.def build/openapi_parts.def build/etcd.pb-c.h ## how each source is compiled, for clangd and clang-tidy; it compiles nothing
	@$(PACKAGES) python3
	@tools/compile_commands $(call below,common ctl daemon launcher release tests tools worker) >$@

.PHONY: format
format: packages-tidy ## formats the C sources in place
	@clang-format -i $(call below,common ctl daemon launcher release tests tools worker,*.[ch])

.PHONY: bench
bench: all $(filter build/holdfast-load build/tests/bench/%,$(PROGRAMS_build)) $(LOCKSTEP) | packages-bench ## eight shapes of data beside etcd, in about half an hour; PARTS=rates measures at fixed rates, PARTS=counts counts the work of requests; BASE=rev adds that commit or built tree, PIN=1 gives each node one core
	@tests/bench/compare $(BASE:%=--base %) $(if $(PIN),--pin) $(PARTS)

.PHONY: counts-update
counts-update: all $(LOCKSTEP) | packages-test ## rewrites the table of steady counts, which CI compares with
	@tests/bench/steady_counts --update

.PHONY: demo
# The nodes serve while the other programs are built.
demo: build/holdfastd build/holdfast-worker packages-demo | $(OTHER_GOALS) ## runs three nodes on this machine, to try with curl; Ctrl-C stops them
	@tests/demo --make all

# What is installed, as FROM:TO:MODE.
INSTALLED = build/holdfastd:$(sbindir)/holdfastd:755 \
	build/holdfast-worker:$(WORKERDIR)/holdfast-worker:755 \
	build/holdfastctl:$(bindir)/holdfastctl:755 \
	build/completion/bash:$(datadir)/bash-completion/completions/holdfastctl:644 \
	build/completion/zsh:$(datadir)/zsh/$(if $(filter /usr/share,$(datadir)),vendor-completions,site-functions)/_holdfastctl:644 \
	build/completion/fish:$(datadir)/fish/vendor_completions.d/holdfastctl.fish:644 \
	docs/man/holdfastctl.1:$(mandir)/man1/holdfastctl.1:644 \
	docs/man/holdfast.conf.5:$(mandir)/man5/holdfast.conf.5:644 \
	$(foreach f,$(OVERVIEWS),$(f):$(f:build/%=$(mandir)/man7/%):644) \
	docs/man/holdfastd.8:$(mandir)/man8/holdfastd.8:644 \
	systemd/holdfast.service:$(unitdir)/holdfast.service:644 \
	systemd/holdfast@.service:$(unitdir)/holdfast@.service:644 \
	systemd/sysusers.conf:$(prefix)/lib/sysusers.d/holdfast.conf:644 \
	systemd/tmpfiles.conf:$(prefix)/lib/tmpfiles.d/holdfast.conf:644 \
	debian/copyright:$(docdir)/copyright:644 \
	$(foreach f,$(wildcard docs/operate/*.md),$(f):$(docdir)/$(f):644) \
	etc/examples/with-lock:$(docdir)/examples/with-lock:755 \
	$(foreach f,$(wildcard etc/monitoring/* etc/kubernetes/* etc/helm/holdfast/*.* etc/helm/holdfast/templates/*),$(f):$(f:etc/%=$(docdir)/examples/%):644) \
	$(foreach f,$(wildcard etc/examples/*/*.py),$(f):$(f:etc/%=$(docdir)/%):$(if $(filter %/client.py %/cluster.py,$(f)),644,755)) \
	$(foreach f,$(wildcard etc/examples/*/*.conf),$(f):$(f:etc/%=$(docdir)/%):644)
CONF = $(DESTDIR)$(sysconfdir)/holdfast
# Units, manual pages and alerts are written for the default paths. For systemd, the configuration's directory is always below /etc.
RELOCATE = sed -i -e 's|/usr/sbin/holdfastd|$(sbindir)/holdfastd|g' -e 's|/usr/share/doc/holdfast|$(docdir)|g' $(if $(filter-out /etc,$(sysconfdir)), \
	-e 's|\([ =]\)/etc/holdfast|\1$(sysconfdir)/holdfast|g' -e '/^ConfigurationDirectory=/d' \
	-e "s|\$${CONFIGURATION_DIRECTORY}|$(sysconfdir)/holdfast$$instance|")

.PHONY: install
install: all ## installs the programs, units, manual and examples into DESTDIR, and keeps an existing configuration
	@set -e; for f in $(INSTALLED); do \
		set -- $$(echo "$$f" | tr : ' '); install -D -m "$$3" "$$1" "$(DESTDIR)$$2"; \
		case $$1 in *@.service) instance=/%i ;; *) instance= ;; esac; \
		case $$1 in *.service | *.[1-8] | etc/monitoring/alerts.yml) $(RELOCATE) "$(DESTDIR)$$2" ;; esac; done
	@install -d "$(CONF)/conf.d"
	@set -e; for f in holdfast.conf client.conf; do test -e "$(CONF)/$$f" || install -m 644 etc/$$f "$(CONF)"; done

.PHONY: uninstall
uninstall: ## removes the installed files from DESTDIR; configuration and data stay
	@for f in $(INSTALLED); do set -- $$(echo "$$f" | tr : ' '); rm -f "$(DESTDIR)$$2"; done
	@rmdir "$(DESTDIR)$(WORKERDIR)" 2>/dev/null || :
	@find "$(DESTDIR)$(docdir)" -depth -type d -empty -delete 2>/dev/null || :

.PHONY: clean
clean: ## removes the build output; the arguments of ./configure are kept
	rm -rf build compile_commands.json config.mk config.h config.log config.status configure configure~ autom4te.cache

.PHONY: distclean
distclean: clean ## forgets the arguments of ./configure, too, and which tests have passed
	rm -f config.options .passes
