# The optimized builds, the Debian packages, the images and the static release. docs/develop/RELEASES.md describes them.

# --- optimization by a profile ---

# For ./configure --enable-pgo (docs/decisions/0115). No sanitizer finds a breach of the rules of aliasing, and across files it could do harm.
# Only branches are counted. GCC checks that their counters fit a function, and else ignores them. It does not check how many counters of
# values there are, and crashes if a function has gained one, by an edit or by other flags.
PGO_FLAGS = -fno-strict-aliasing -fno-profile-values -fno-vpt
PGO_generate = $(PGO_FLAGS) -fprofile-generate -fprofile-update=atomic -Wl,--undefined=__gcov_dump
PGO_yes = $(PGO_FLAGS) -flto=auto $(if $(wildcard $(PROFILE)),$(PGO_USE) $(PGO_INLINING))
# Nothing is optimized for size: neither what the training ran seldom or never, nor a function that has changed since.
PGO_USE = -fprofile-use -fprofile-correction -fprofile-partial-training --param=hot-bb-count-ws-permille=1000 \
	-Wno-missing-profile -Wno-coverage-mismatch
# A request passes through many small functions. These limits save another 7 % of its instructions.
PGO_INLINING = $(addprefix --param=,max-inline-insns-auto=60 max-inline-insns-single=200 inline-heuristics-hint-percent=600 inline-min-speedup=15)

# GCC looks for the profile of an object beside it. Counts that an earlier configuration has left must not be among them.
ifeq ($(PGO),yes)
$(call objects,build,$(call below,common ctl daemon launcher release worker) build/etcd.pb-c.c): build/profile.unpacked
build/profile.unpacked: $(wildcard $(PROFILE)) config.mk
	@mkdir -p build/obj; find build/obj -name '*.gcda' -delete
	@$(if $(wildcard $(PROFILE)),tar -x --no-same-owner -f $(PROFILE) -C build/obj &&) touch $@
# The linker's --wrap does not reach a call that has been inlined, so the tests that use it would lose their checks. The others
# may link the optimized objects, as the release's tests for arm64 do.
.PHONY: without-pgo
$(call objects,build,$(shell grep -l __wrap_ /dev/null $(call below,tests/unit tests/sim))) $(TIERS) quick: | without-pgo
without-pgo: ; @echo "the simulator and some unit tests need a tree without --enable-pgo; run ./configure without it" >&2; exit 1
endif

# --- one program ---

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

# --- targets ---

.PHONY: deb
deb: ## builds the Debian packages in build/deb
	@$(PACKAGES) $(PACKAGES_deb) $(and $(filter deps,$(MAKECMDGOALS)),$(wildcard .git),git)
	@debian/build

IMAGE = localhost/holdfast/etcd:$(shell build/etcd --version | sed -n 's/^etcd Version: //p')-0
.PHONY: image
image: all ## the OCI archive build/holdfast-etcd.tar, with the program etcd; IMAGE=name:tag names the image, WITH='files' adds programs
	@$(PACKAGES) umoci ca-certificates
	@docker/etcd-image build/holdfast-etcd.tar $(IMAGE) build/etcd build/holdfastd build/holdfast-worker build/holdfastctl $(WITH)

.PHONY: release
release: ## the static program of the last commit in tarballs and images, and the client libraries, in build/release; ARCHITECTURES=amd64 for one; CLIENT_TOOLS=folder adds etcdctl; takes root and the network
	@$(PACKAGES) $(PACKAGES_release)
	@release/build

.PHONY: profile
profile: | packages-bench ## records the profile by which the packages and the release are optimized, in release/profiles; takes root and the network
	@$(PACKAGES) $(PACKAGES_release) xz-utils
	@release/profile

.PHONY: release-sign
release-sign: ## signs the checksums of the release in FOLDER=path (build/release) with the OpenPGP key KEY=fingerprint
	@$(PACKAGES) gpg gpg-agent
	@release/sign "$${FOLDER:-build/release}" "$$KEY"
