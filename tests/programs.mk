# The programs of the tests, in each build.

SOURCES_tests := $(wildcard tests/common/*.c)
SOURCES_sim := $(wildcard tests/sim/*.c)
SOURCES_raft := $(wildcard tests/raft/*.c)
SOURCES_load := $(wildcard tests/load/*.c)
SOURCES_linear := $(wildcard tests/linear/*.c)
FUZZ := $(patsubst tests/fuzz/%.c,%,$(wildcard tests/fuzz/*.c))
TEST_SOURCES := $(wildcard tests/*/*.c) $(call below,tests/unit)
export T
# T is a test's name, or a folder if it has a slash.
UNIT_TESTS := $(if $(findstring /,$(T)),$(call below,tests/unit/$(T),*_test.c),$(call below,tests/unit,$(or $(T),*)_test.c))

FULL_BUILDS = $(filter-out build/fuzz,$(BUILDS))

# The sets of sources, and the function `sources`.
include tests/sets.mk

# The calls that the simulator watches or changes.
SIM_WRAPPED = wal_compact allowance_cost apply_entry collector_step image_scan_begin kv_limits kv_survey raft_propose \
	raft_propose_from_reserve request_take room_admit scrub_step timers_renew

# $(call test_program,build,program,sources,archives of the build,libraries)
test_program = $(call program,$(1),$(2),$(3),libtests.a $(4),$(or $(5),$$(ALL_LIBS)))

define test_programs
$(call library,$(1),libtests.a,$(SOURCES_tests))
$(call library,$(1),libworker.a,$(filter-out worker/main.c worker/library_threads.c,$(SOURCES_worker)))
# The simulator gets no event loop and no database.
$(call test_program,$(1),tests/sim,$(SOURCES_sim) $(call sources,@sim),,$$(filter-out $$(EVENT_LIBS) $$(NNG_LIBS) $$(DB_LIBS),$$(ALL_LIBS)) \
	$(foreach f,$(SIM_WRAPPED),-Xlinker --wrap=$(f)))
$(call test_program,$(1),tests/raft-script,$(SOURCES_raft) $(call below,worker/raft))
$(call test_program,$(1),holdfast-load,$(SOURCES_load),,-levent_openssl $$(ALL_LIBS))
$(call test_program,$(1),linear,$(SOURCES_linear))
$(call test_program,$(1),tests/bench/ipc,tests/bench/ipc.c)
$(call test_program,$(1),tests/bench/floor,tests/bench/floor/floor.c)
$(call test_program,$(1),tests/bench/day,tests/bench/day.c,libworker.a)
$(call test_program,$(1),tests/bench/deltas,tests/bench/deltas.c,libkv.a)
$(call test_program,$(1),tests/nemesis/delay,tests/nemesis/delay.c,,-lnetfilter_queue)
$(call test_program,$(1),tests/system/tool/rot,tests/system/tool/rot.c,libkv.a)
$(call test_program,$(1),tests/system/tool/uncount,tests/system/tool/uncount.c,libkv.a)
# What stands in for a worker in the tests of the supervisor.
$(foreach c,$(wildcard tests/system/*.c),
$(call test_program,$(1),$(c:%.c=%),$(c) worker/worker.c))
endef
$(foreach b,$(BUILDS),$(eval $(call test_programs,$(b))))

# $(call fuzz,build,name,what drives it): the rule of one fuzz target.
define fuzz
$(1)/tests/fuzz/$(2): $(call objects,$(1),tests/fuzz/$(2).c $(filter %.c,$(3))) $(1)/libtests.a $(1)/libworker.a $(1)/libcommon.a
	$$(link) $$(FLAGS_$(1)) $(filter -%,$(3)) $$^ $$(ALL_LIBS) -lm
FUZZ_$(1) += $(1)/tests/fuzz/$(2)
DEPENDENCIES += $(patsubst %.o,%.d,$(call objects,$(1),tests/fuzz/$(2).c $(filter %.c,$(3))))
endef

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

$(foreach b,$(FULL_BUILDS),$(call objects,$(b),$(TEST_SOURCES))): | packages-test
ALL_SOURCES = $(call below,common ctl daemon launcher tests worker) build/etcd.pb-c.c
$(foreach b,$(BUILDS),$(call objects,$(b),$(call below,tests))): | build/etcd.pb-c.h
$(call objects,build/fuzz,$(ALL_SOURCES)): | packages-fuzz packages-test
$(call objects,build/cover,$(ALL_SOURCES)): | packages-cover
