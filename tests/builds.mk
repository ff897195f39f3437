# The builds that only tests use: build/asan/ with the address and undefined-behaviour sanitizers, build/fuzz/ with them and libFuzzer,
# build/tsan/ with ThreadSanitizer, and build/cover/ with counters of lines.

BUILDS += build/asan build/tsan build/cover build/fuzz

# With SANITIZED, buffers move whenever they may (common/buf.h), and thresholds can be lowered (common/threshold.h).
FLAGS_build/asan = -DSANITIZED -O1 -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=all
# clang takes NULL + 0 for an overflow; C2y allows it, and so do all compilers.
FLAGS_build/fuzz = -DSANITIZED -O1 -g -fno-omit-frame-pointer -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all \
	-fno-sanitize=pointer-overflow
build/fuzz/% build/cover/%: CC = clang-22
build/fuzz/% build/cover/%: C_DIALECT = -std=gnu23
# No tier compiles with clang, and a warning that only it gives must not cost a night of searching.
build/fuzz/obj/%: CFLAGS += -Wno-error
FLAGS_build/tsan = -Og -fsanitize=thread
# The sanitizers' reports need only line numbers. Full debugging information takes a fifth of the time to compile.
build/asan/% build/tsan/%: CFLAGS += -g1
# The tests' own code needs no speed, and gold links their several hundred programs in less than half the time.
build/obj/tests/unit/%: CFLAGS += -O1
# A test arranges a state by many calls, and judges it by the results that follow. clang has another name for that warning.
$(addsuffix /obj/tests/%,build build/asan build/tsan build/cover build/fuzz): CFLAGS += -Wno-unused-result
build/fuzz/obj/tests/%: CFLAGS += -Wno-unused-value
# The fuzz targets are written for the sanitizers' builds, which have no -Wconversion.
build/obj/tests/fuzz/%: CFLAGS += -O1 -Wno-conversion
FAST_LINKER := $(if $(shell command -v ld.gold),-fuse-ld=gold)
build/tests/unit/% build/tests/fuzz/% build/asan/tests/%: LDFLAGS += $(FAST_LINKER)
# Tests kill most of their nodes, and gcov's counters would die with them. With %c, clang keeps them in a mapped file.
FLAGS_build/cover = -O1 -fprofile-instr-generate='$(CURDIR)/build/cover/counts/%2m%c.profraw' -fprofile-update=atomic
build/cover/obj/%: CFLAGS += -g0 -w -fcoverage-mapping -mllvm -runtime-counter-relocation
