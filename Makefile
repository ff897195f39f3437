# Builds and installs Holdfast. configure.ac finds the compiler and the libraries, and writes config.mk. Sources are found by folder.
#
#   .ci/packages.mk      the Debian packages that each target needs
#   tools/documents.mk   the manual, and the generated files of the tree
#   release/release.mk   the optimized builds, the packages and the release
#   tests/*.mk           the builds, programs and targets of the tests; a tree without them builds too

.DEFAULT_GOAL := all
.DELETE_ON_ERROR:
.SUFFIXES:
MAKEFLAGS += --no-builtin-rules
ifeq ($(MAKELEVEL),0)
MAKEFLAGS += -j$(shell nproc)
endif

include .ci/packages.mk

# --- configuration ---

NOT_BUILDING = help clean distclean configure deb profile release release-sign site format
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
	@$(PACKAGES) $(PACKAGES_build)
	$(autoconf)
	@echo "  configure"
	@eval "HF_RUN_BY_MAKE=yes ./configure --quiet $$(cat config.options 2>/dev/null)"

# --- what is compiled from what ---

# $(call below,folders[,pattern]): the C files in them, and up to five folders deeper.
below = $(wildcard $(foreach d,$(1:/=),$(addsuffix $(or $(2),*.c),$(d)/ $(d)/*/ $(d)/*/*/ $(d)/*/*/*/ $(d)/*/*/*/*/ $(d)/*/*/*/*/*/)))

SOURCES_common := $(call below,common)
SOURCES_daemon := $(wildcard daemon/*.c)
SOURCES_launcher := $(wildcard launcher/*.c)
SOURCES_worker := $(call below,worker) build/etcd.pb-c.c
SOURCES_ctl := $(call below,ctl) build/etcd.pb-c.c

# A later compiler's new warning must not stop a user's build. So only the tiers of the tests take warnings for errors.
export WERROR ?= $(if $(filter $(TIERS),$(MAKECMDGOALS)),-Werror)
# Without the second flag, GCC leaves the rest of a union undefined if one member is initialized.
C_DIALECT = -std=gnu23 -fzero-init-padding-bits=unions
STRICT = $(C_DIALECT) -Wall -Wextra -Wshadow $(WERROR) -pthread -I. --embed-dir=.
# For x86, gcc would clear and copy structs by string instructions, which are slow to start. The other two flags guard returns.
# Linux does not check the indirect jumps of x86 programs, so marking their targets would cost 2.5 % of the instructions for nothing.
FLAGS_x86_64 = -mstringop-strategy=libcall -fcf-protection=return
FLAGS_aarch64 = -mbranch-protection=standard
# The hardening of Debian's packages. The flags of a packager come later, and win.
HARDENING = $(if $(findstring _FORTIFY_SOURCE,$(CPPFLAGS) $(CFLAGS)),,-D_FORTIFY_SOURCE=2) -fstack-protector-strong -fstack-clash-protection \
	-fPIE -pie -Wl,-z,relro,-z,now
# -Wconversion in one build only: the sanitizers hide from gcc which values an expression can take.
# -fno-plt saves a jump in each call of a library.
FLAGS_build = -O2 -Wconversion -fno-plt $(FLAGS_$(PROCESSOR)) $(HARDENING) $(PGO_$(PGO))

# All builds are made by the same rules. build/ is the one that is shipped.
BUILDS = build
-include tests/builds.mk

# $(call objects,directory of the build,sources)
objects = $(patsubst %.c,$(1)/obj/%.o,$(2))
link = @echo "  LD   $@"; mkdir -p $(@D); $(CC) -pthread $(if $(filter yes,$(PGO)),$(CFLAGS)) $(LDFLAGS) -Wl,--as-needed -o $@

# $(call library,build,name,sources): of an archive a program gets what it refers to. A thin one only names its objects.
define library
$(1)/$(2): $(call objects,$(1),$(3))
	@echo "  AR   $$@"; rm -f $$@; $$(AR) rcs --thin $$@ $$^
DEPENDENCIES += $(patsubst %.o,%.d,$(call objects,$(1),$(3)))
endef

# $(call program,build,program,sources,archives of the build,libraries)
define program
$(1)/$(2): $(call objects,$(1),$(3)) $(addprefix $(1)/,$(4) libcommon.a)
	$$(link) $$(FLAGS_$(1)) $$^ $(5) -lm
PROGRAMS_$(1) += $(1)/$(2)
DEPENDENCIES += $(patsubst %.o,%.d,$(call objects,$(1),$(3)))
endef

# holdfastctl checks a backup with the code that restores it.
SOURCES_kv := $(call below,$(addprefix worker/,kv etcdfile backup/chain backup/target store raft)) \
	$(addprefix worker/replica/,state/apply_entry.c datadir/identity.c datadir/checked_file.c)
# holdfastd knows the way from its own directory to its worker's.
WORKERDIR = $(libexecdir)/holdfast
WORKERDIR_FROM_SBINDIR = $(shell realpath -ms --relative-to=$(sbindir) $(WORKERDIR))

# A program is not given the libraries that it must not use.
define build
$(1)/obj/%.o: %.c config.mk
	@echo "  CC   $$@"; [ -d $$(@D) ] || mkdir -p $$(@D)
	@$$(CC) $$(STRICT) $$(FLAGS_$(1)) $$(DEFINES) $$(CPPFLAGS) $$(CFLAGS) -MMD -MP -c -o $$@ $$<

$(call library,$(1),libcommon.a,$(SOURCES_common))
$(call library,$(1),libkv.a,$(SOURCES_kv))
$(call program,$(1),holdfastd,$(SOURCES_daemon),,$$(EVENT_LIBS) $$(SYSTEMD_LIBS) $$(OPENSSL_LIBS))
$(call program,$(1),etcd,$(SOURCES_launcher),,$$(YAML_LIBS))
$(call program,$(1),holdfast-worker,$(SOURCES_worker),,$$(ALL_LIBS))
$(call program,$(1),holdfastctl,$(SOURCES_ctl),libkv.a,$$(filter-out $$(EVENT_LIBS) $$(NNG_LIBS),$$(ALL_LIBS)))

$(1)/obj/daemon/%.o $(1)/obj/ctl/%.o: DEFINES += -DSYSCONFDIR='"$$(sysconfdir)"'
$(1)/obj/launcher/holdfastd.o $(1)/obj/ctl/setup/service.o: DEFINES += -DSBINDIR='"$$(sbindir)"'
$(1)/obj/daemon/spawn.o: DEFINES += -DWORKERDIR='"$$(WORKERDIR)"' -DWORKERDIR_FROM_SBINDIR='"$$(WORKERDIR_FROM_SBINDIR)"'
$(1)/obj/daemon/main.o: DEFINES += -DCOMMIT='"$$(shell cat build/commit)"'
$(1)/obj/daemon/main.o: build/commit
$(1)/obj/worker/api/native/ui.o: build/ui_files.def
$(1)/obj/worker/api/native/openapi_source.o: build/openapi_parts.def
# Before its first compilation, nothing says which source includes this header.
$(call objects,$(1),$(SOURCES_ctl) $(SOURCES_worker)): | build/etcd.pb-c.h
endef
$(foreach b,$(BUILDS),$(eval $(call build,$(b))))

# --- generated sources ---

GENERATED = build/commit build/ui_files.def build/openapi_parts.def build/etcd.pb-c.h

# What `holdfastd --version` adds to the version: +COMMIT in a checkout that is not at a version's tag, else nothing. Where git
# refuses to say, as for root in another user's checkout, it stays as it is.
build/commit: git-head
	@mkdir -p $(@D); commit=; \
	if [ -e .git ] && ! git describe --exact-match --match 'v*' >/dev/null 2>&1; then \
		commit=$$(git log -1 --format=+%h 2>/dev/null) || [ ! -e $@ ] || exit 0; \
	fi; \
	[ -e $@ ] && [ "$$(cat $@)" = "$$commit" ] || echo "$$commit" >$@
.PHONY: always git-head

# $(call embedded,file): a string with its content.
embedded = '(const char *)(const unsigned char[]){' '\#embed "$(1)" suffix(,)' '0 }'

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
ui_row = '{ "$(firstword $(1))", TYPE_$(subst .,,$(suffix $(firstword $(1)))),' $(call embedded,$(lastword $(1))) '},'
build/ui_files.def: $(UI_FILES) worker/api/ui config.mk
	@echo "  GEN  $@"; mkdir -p $(@D)
	@printf '%s\n' $(foreach f,$(join $(notdir $(UI_FILES)),$(UI_FILES:%=:%)) $(UI_LIBRARIES),$(call ui_row,$(subst :, ,$(f)))) >$@

# The parts of /openapi.json, likewise.
build/openapi_parts.def: $(sort $(wildcard worker/api/openapi/*.json)) worker/api/openapi
	@echo "  GEN  $@"; mkdir -p $(@D)
	@printf '%s\n' $(foreach f,$(filter %.json,$^),'{ "$(f)",' $(call embedded,$(f)) '},') >$@

# etcd's messages as C.
build/%.pb-c.c build/%.pb-c.h: worker/api/etcd/%.proto
	@$(PACKAGES) protobuf-c-compiler
	@echo "  GEN  build/$*.pb-c.c"; mkdir -p build; $(PROTOC) --proto_path=$(<D) --c_out=build $<
.SECONDARY: build/etcd.pb-c.c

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
			for (i = 2; i <= n; i++) printf "  make %-10s %s\n", name[i], text[name[i]]; print "" } }' $(filter-out %.d,$(MAKEFILE_LIST))
	@echo "The tiers take ONLY='unit system:join worker/log/' for some kinds, jobs or folders. tests/README.md names the kinds."

.PHONY: configure
configure: ## makes ./configure, for other paths or another compiler; `make` keeps its arguments
	@$(PACKAGES) autoconf
	$(autoconf)

include tools/documents.mk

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
distclean: clean ## forgets the arguments of ./configure, too, which tests have passed, and node_modules
	rm -rf config.options .passes node_modules

include release/release.mk
-include tests/programs.mk tests/targets.mk

-include $(sort $(DEPENDENCIES))
