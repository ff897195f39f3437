# The manual as a site and as man pages, and the files of the tree that are made from tables.

$(foreach p,print_conf print_limits print_man,$(eval $(call program,build,tools/$(p),tools/$(p).c)))

.PHONY: site
site: ## builds the manual as a searchable site in build/site; it needs no server and no network
	@$(PACKAGES) $(PACKAGES_site)
	@echo "  GEN  build/site/index.html"; tools/site/build.py build/site

OVERVIEWS = build/holdfast-cluster.7 build/holdfast-http.7
build/holdfast-cluster.7: SUMMARY = runbooks, and how to operate a cluster of Holdfast
build/holdfast-cluster.7: $(patsubst %,docs/operate/%.md,RUNBOOKS OPERATIONS CLUSTER CERTIFICATES BY-HAND NAMES MONITORING BACKUP CONTINUOUS-BACKUP STORAGE PROXIES UPGRADING)
build/holdfast-http.7: SUMMARY = the HTTP API of Holdfast
build/holdfast-http.7: $(patsubst %,docs/use/%.md,HTTP KEYS HISTORY TRANSACTIONS WATCHES LOCKS) $(patsubst %,docs/operate/%.md,ACCESS ADMIN)
$(OVERVIEWS): build/%.7: tools/print_man
	@$(PACKAGES) lowdown
	@echo "  GEN  $@"; mkdir -p $(@D); tools/print_man $* '$(SUMMARY)' $(filter %.md,$^) >$@
install: $(OVERVIEWS)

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
