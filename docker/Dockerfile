# A node as an image. At the top of the tree: docker build -f docker/Dockerfile -t holdfast .

FROM debian:12 AS build
WORKDIR /src
# Only this file names the packages, so Docker keeps the layer while it stays the same.
COPY debian/control debian/
RUN apt-get update && apt-get build-dep -y --no-install-recommends .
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
ENV DATA_DIR=/var/lib/holdfast PORT=8080
USER holdfast
VOLUME /var/lib/holdfast
EXPOSE 8080
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s CMD curl -fsS http://127.0.0.1:$PORT/readyz
ENTRYPOINT ["/usr/sbin/holdfastd"]
