# The programs of the tests, in each build. They take the product's code from archives.

FULL_BUILDS = $(filter-out build/fuzz,$(BUILDS))
TEST_SOURCES := $(wildcard tests/*/*.c) $(call below,tests/unit)
# Of two archives that define a function, the linker takes the first. So these replacements of the log and of sysconf() lie in none.
KEPT_LOG = tests/unit/kept_log.c
OWN_SYSCONF = worker/library_threads.c
SOURCES_tests := $(filter-out %_test.c $(KEPT_LOG) tests/linear/main.c tests/raft/script.c,$(call below,tests/unit) \
	$(wildcard tests/common/*.c tests/linear/*.c tests/raft/*.c))
SOURCES_sim := $(wildcard tests/sim/*.c)

# In a recipe: each function __wrap_NAME of its objects gets the calls of NAME.
WRAPS = $$(nm -P $(filter %.o,$^) | sed -n 's/^__wrap_\([^ ]*\) T .*/-Wl,--wrap=\1/p')

# $(call test_program,build,program,sources,archives of the build,libraries)
test_program = $(call program,$(1),$(2),$(3),libtests.a $(4),$(or $(5),$$(ALL_LIBS)))

define test_programs
$(foreach p,ctl daemon launcher sim tests worker,
$(call library,$(1),lib$(p).a,$(filter-out $(p)/main.c $(OWN_SYSCONF),$(SOURCES_$(p)))))
# The simulator gets no event loop and no database.
$(call test_program,$(1),tests/sim,$(SOURCES_sim),libworker.a,$$(WRAPS) $$(filter-out $$(EVENT_LIBS) $$(NNG_LIBS) $$(DB_LIBS),$$(ALL_LIBS)))
$(call test_program,$(1),tests/raft-script,tests/raft/script.c,libkv.a)
$(call test_program,$(1),holdfast-load,$(wildcard tests/load/*.c),,-levent_openssl $$(ALL_LIBS))
$(call test_program,$(1),linear,tests/linear/main.c)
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

# --- fuzz targets ---

FUZZ := $(patsubst tests/fuzz/%.c,%,$(wildcard tests/fuzz/*.c))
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

# --- tools that are no programs of a build ---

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

# --- unit tests ---

ALL_UNIT_TESTS := $(call below,tests/unit,*_test.c)
export T
# T is a test's name, or a folder if it has a slash.
UNIT_TESTS := $(filter $(if $(findstring /,$(T)),tests/unit/$(T:/=)/%,$(if $(T),%/$(T)_test.c,%)),$(ALL_UNIT_TESTS))
KEEPING_LOG := $(shell grep -l '"$(KEPT_LOG:.c=.h)"' $(ALL_UNIT_TESTS) /dev/null)
# $(call unit_inputs,build,source). The programs have names in common, so a test gets the archive of its own folder beside the worker's.
unit_inputs = $(call objects,$(1),$(2) $(if $(filter $(2),$(KEEPING_LOG)),$(KEPT_LOG)) $(filter $(OWN_SYSCONF),$(2:tests/unit/%_test.c=%.c))) \
	$(patsubst %,$(1)/lib%.a,tests $(filter ctl daemon launcher sim,$(wordlist 3,4,$(subst /, ,$(2)))) worker common)

# $(call unit,build,source)
define unit
$(1)/tests/unit/$(basename $(notdir $(2))): $(call unit_inputs,$(1),$(2))
	$$(link) $$(FLAGS_$(1)) $$^ $$(WRAPS) $$(ALL_LIBS) -lm -lcmocka
UNIT_$(1) += $(1)/tests/unit/$(basename $(notdir $(2)))
DEPENDENCIES += $(patsubst %.c,$(1)/obj/%.d,$(2) $(KEPT_LOG))
endef
$(foreach b,$(FULL_BUILDS),$(foreach t,$(UNIT_TESTS),$(eval $(call unit,$(b),$(t)))))

# A line for each unit test, with its source and the sources that the linker adds.
build/unit_links: tests/quick/links $(sort $(foreach t,$(ALL_UNIT_TESTS),$(call unit_inputs,build,$(t))))
	$(file >$@.inputs,$(foreach t,$(ALL_UNIT_TESTS),$(call unit_inputs,build,$(t)) ;))
	@$< <$@.inputs >$@

# --- what must be there first ---

$(foreach b,$(FULL_BUILDS),$(call objects,$(b),$(TEST_SOURCES))): | packages-test
ALL_SOURCES = $(call below,common ctl daemon launcher tests worker) build/etcd.pb-c.c
$(foreach b,$(BUILDS),$(call objects,$(b),$(call below,tests))): | build/etcd.pb-c.h
$(call objects,build/fuzz,$(ALL_SOURCES)): | packages-fuzz packages-test
$(call objects,build/cover,$(ALL_SOURCES)): | packages-cover
