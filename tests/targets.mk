# The targets that run tests, linters and benchmarks. tests/README.md says what each kind of test is for.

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
system-needs: system-programs build/one/holdfastd $(OVERVIEWS)
sanitized-needs: system-needs $(call node_programs,build/asan)
nemesis-needs: system-programs build/tests/nemesis/delay
power-real-needs: all $(PRELOADS) $(VOLATILE_DISK)
tidy-needs: build/etcd build/holdfastctl build/tools/print_conf build/tools/print_limits build/tools/print_man
mutants-needs: system-needs build/unit_links $(SHIPPED) | packages-browser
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
quick: all build/unit_links build/tests/raft-script build/tests/sim | packages-test ## before a commit: runs the tests of what changed, the Raft scripts and a few seeds, in one build
	@tests/quick/choose build/unit_links >build/quick
	@$(MAKE) -s --no-print-directory PACKAGES='$(PACKAGES)' MAKE_WORDS=quick build/tests/sim \
		$$(sed -n 's|^unit:|build/tests/unit/|p; s|^system:ui:.*|system-needs packages-browser|p; s|^system:.*|system-needs|p' build/quick)
	@tests/run --quick build/quick

.PHONY: unit
unit: $(UNIT) | packages-test ## the unit tests, in both builds; T=wal for one, T=worker/log/ for those of a folder
	@tests/run unit

.PHONY: raft-scripts
raft-scripts: $(filter %/raft-script,$(PROGRAMS_build) $(PROGRAMS_build/asan)) | packages-test ## the scripts of the Raft core, tests/raft/*.txt
	@tests/run raft

.PHONY: raft-update
raft-update: $(filter %/raft-script,$(PROGRAMS_build)) ## writes their transcripts anew, to be reviewed like code
	@build/tests/raft-script --update $(sort $(wildcard tests/raft/*.txt))

.PHONY: fuzz
fuzz: $(FUZZ_build/fuzz) $(FUZZ_build/asan) ## explores with every decoder that sees bytes from outside; MINUTES=n (10)
	@tests/fuzz/run build/fuzz/tests/fuzz $(or $(MINUTES),10)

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
system: system-needs | packages-browser packages-clients js-tools ## the tests with real processes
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

.PHONY: release-check
release-check: | packages-nspawn ## tries what `make release` has written; T=name for a part; takes root
	@/usr/bin/python3 -B -m pytest -v -s -p no:cacheprovider tests/release/$(or $(T),*)_test.py

.PHONY: deb-check
deb-check: deb-check-needs ## the packages of the last commit in a clean Debian; T=build|etcd|install|optimized|upgrade for a part; FROM=commit upgrades from that instead of the newest release; takes root and the network
	@/usr/bin/python3 -B -m pytest -v -s -p no:cacheprovider tests/deb/$(or $(T),*)_test.py

.PHONY: tidy
tidy: tidy-needs | packages-tidy ## layering, dead prototypes, generated files, formatting, and the tiers' budgets
	@tests/run tidy

.PHONY: js-tools
js-tools: ## installs TypeScript and ESLint from npm into node_modules, as package-lock.json says
	@tools/need_node && tools/install_js_tools

.PHONY: lint
lint: compile_commands.json | packages-lint js-tools ## clang-tidy, flake8, mypy, shellcheck, eslint, gofmt, go vet and tsc on what has changed since the previous release; FILES='a b' for some files or folders
	@tests/run lint:changed

compile_commands.json: always $(GENERATED) ## how each source is compiled, for clangd and clang-tidy; it compiles nothing
	@$(PACKAGES) python3
	@tools/compile_commands $(call below,common ctl daemon launcher release tests tools worker) >$@

.PHONY: format
format: packages-tidy ## formats the C sources in place
	@clang-format-22 -i $(call below,common ctl daemon launcher release tests tools worker,*.[ch])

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
