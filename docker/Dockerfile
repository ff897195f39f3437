# A node as an image. At the top of the tree: docker build -f docker/Dockerfile -t holdfast .

FROM debian:12 AS build
WORKDIR /src
# Only these files name the packages, so Docker keeps the layer while they stay the same.
COPY debian/control debian/
COPY .ci/install-gcc .ci/unpack .ci/
RUN apt-get update && apt-get build-dep -y --no-install-recommends -P pkg.holdfast.local-gcc . && .ci/install-gcc
COPY . .
RUN make deb

FROM debian:12
# The user comes first, so that its id, which owns the volumes, does not depend on the packages.
RUN useradd --system --user-group --home-dir /var/lib/holdfast --shell /usr/sbin/nologin holdfast \
    && install -d -o holdfast -g holdfast -m 700 /var/lib/holdfast
# Without the standalone sysusers, apt would install all of systemd.
RUN --mount=from=build,source=/src/build/deb,target=/deb apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
        systemd-standalone-sysusers /deb/holdfast_*.deb /deb/holdfast-client_*.deb \
    && rm -rf /var/lib/apt/lists/*

# IDENTIFIER or BIND (the peer address) and JOIN make it a node of a cluster; every option is a flag too.
# A mounted /etc/holdfast/holdfast.conf wins over these defaults, and DATA_DIR and PORT win over the file.
ENV HOLDFAST_DEFAULT_DATA_DIR=/var/lib/holdfast HOLDFAST_DEFAULT_PORT=8080
USER holdfast
VOLUME /var/lib/holdfast
EXPOSE 8080
STOPSIGNAL SIGTERM
# holdfastd -T with the node's own flags says where it listens. A plain listener sorts before a tls:// one,
# which could ask for a client certificate.
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s CMD \
    at=$({ tr '\0' '\n' </proc/1/cmdline | sed '0,/holdfastd$/d'; echo -T; } | xargs -d '\n' /usr/sbin/holdfastd \
        | sed -n '/^listen = /{s///; s/, /\n/g; p; q}' | grep -v ^unix: | sort | head -n 1); \
    curl -fsSgk --noproxy '*' "$(echo "${at:-:${PORT:-8080}}" | sed -E 's,^tls:,https:,; s,(^|/):,\1localhost:,')/readyz"
ENTRYPOINT ["/usr/sbin/holdfastd"]
