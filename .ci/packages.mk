# Which Debian packages each target needs. `packages-NAME` checks the list PACKAGES_NAME. The names of the libraries stand in
# configure.ac, at the end of each HF_LIBRARY and HF_SCRIPT line.

# A build without the web UI needs no scripts.
PACKAGE_LINES = $(if $(findstring --without-web-ui,$(file <config.options)),LIBRARY,[A-Z]*)
PACKAGES_library = $(shell sed -n 's/^HF_$(PACKAGE_LINES)(.*\[\([^]]*\)\])$$/\1/p' configure.ac)
# configure judges a compiler that the user has chosen.
PACKAGE_COMPILER = $(if $(filter 'CC=% CC=% '--host% --host% environment,$(file <config.options) $(origin CC)),,gcc-16)
PACKAGES_build = $(PACKAGE_COMPILER) binutils libc6-dev make autoconf lowdown protobuf-compiler protobuf-c-compiler $(PACKAGES_library)
PACKAGES_site = mkdocs mkdocs-material
PACKAGES_wheel = python3-setuptools python3-wheel
PACKAGES_deb = $(PACKAGES_build) $(PACKAGES_site) $(PACKAGES_wheel) build-essential debhelper dh-python po-debconf
# Earlier releases, which tests and benchmarks compare with, need libarchive and a plain gcc.
PACKAGES_test = gcc libarchive-dev libcmocka-dev zsh fish nftables python3 python3-pytest python3-requests curl systemd valgrind man-db \
	iproute2 iptables libfaketime libnetfilter-queue-dev util-linux openssl python3-cryptography python3-yaml python3-fusepy e2fsprogs \
	python3-etcd3 python3-etcd3gw etcd-client python3-h2 python3-consul python3-jsonschema python3-dnslib python3-seccomp \
	strace openapi-specification age zstd jq gpg gpg-agent gpgv python3-aiohttp
# For installing the client libraries as a user does.
PACKAGES_clients = $(PACKAGES_test) $(PACKAGES_wheel) python3-pip python3-venv git mypy
PACKAGES_nspawn = $(PACKAGES_test) debootstrap systemd-container
PACKAGES_deb-check = $(PACKAGES_nspawn) $(PACKAGES_patroni) git lintian
# For real filesystems, and gVisor.
PACKAGES_systems = $(PACKAGES_test) libfuse3-dev mount xfsprogs btrfs-progs fscrypt runsc
# The oldest releases need libinih.
PACKAGES_promises = $(PACKAGES_test) git libinih-dev
PACKAGES_tidy = python3 clang-format-22
PACKAGES_lint = python3 python3-pytest libcmocka-dev git clang-tidy-22 flake8 mypy shellcheck golang-go \
	golang-etcd-server-dev valgrind libfuse3-dev python3-aiohttp
PACKAGES_browser = $(PACKAGES_test) $(PACKAGES_site) chromium chromium-driver python3-selenium
PACKAGES_bench = gcc libarchive-dev python3 python3-pytest python3-requests python3-cryptography wrk git golang-go golang-etcd-server-dev \
	linux-perf strace libdevel-nytprof-perl time age valgrind python3-h2 e2fsprogs iproute2 iptables libnetfilter-queue-dev
PACKAGES_compatibility = $(PACKAGES_test) umoci golang-go golang-etcd-server-dev $(PACKAGES_patroni) chromium chromium-driver python3-selenium
PACKAGES_patroni = patroni python3-etcd postgresql-common libicu-dev libxml2-dev liblz4-1 tzdata
PACKAGES_release = debootstrap debian-archive-keyring git
PACKAGES_demo = python3 curl
PACKAGES_fuzz = clang-22 libclang-rt-22-dev python3
PACKAGES_cover = $(PACKAGES_browser) $(PACKAGES_fuzz) llvm-22 acl
PACKAGES_valgrind = valgrind
PACKAGES_release-check = $(PACKAGES_nspawn) $(PACKAGES_browser) $(PACKAGES_systems) $(PACKAGES_release)

PACKAGE_TARGETS := $(patsubst PACKAGES_%,packages-%,$(filter PACKAGES_%,$(.VARIABLES)))
.PHONY: $(PACKAGE_TARGETS)
$(PACKAGE_TARGETS): packages-%: ; @$(PACKAGES) $(PACKAGES_$*)

# These targets install what is missing. All others name it and stop, unless `deps` is given with them.
TIERS = check ci full extra
INSTALLING = deps demo nightly $(TIERS)
PACKAGES = .ci/packages $(if $(filter $(INSTALLING),$(MAKECMDGOALS)),--install)
export MAKE_WORDS = $(strip $(MAKECMDGOALS) $(MAKEOVERRIDES))

.PHONY: deps
deps: ## installs the Debian packages that the build needs, and GCC 16, and with `make deps TARGET` those of that target
	@$(PACKAGES) $(PACKAGES_build)
