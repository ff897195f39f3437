# A node as an image. At the top of the tree: docker build -f docker/Dockerfile -t holdfast .

FROM debian:12 AS build
WORKDIR /src
RUN apt-get update && apt-get install -y --no-install-recommends make
# Only these files name the packages, so Docker keeps the layer while they stay the same.
COPY Makefile configure.ac ./
COPY .ci .ci
COPY common/mem.h common/
RUN make deps
COPY . .
RUN make install DESTDIR=/image

FROM debian:12
# The libraries that the programs load, and curl for the check below.
RUN apt-get update \
    && apt-get install -y --no-install-recommends curl \
        libcurl4 libdb5.3 libevent-core-2.1-7 libhttp-parser2.9 libinih1 libjansson4 libnng1 libssl3 libsystemd0 libxxhash0 \
    && rm -rf /var/lib/apt/lists/*
RUN useradd --system --user-group --home-dir /var/lib/holdfast --shell /usr/sbin/nologin holdfast \
    && install -d -o holdfast -g holdfast -m 700 /var/lib/holdfast
COPY --from=build /image/ /

# IDENTIFIER or BIND (the peer address) and JOIN make it a node of a cluster; every option is a flag too.
ENV DATA_DIR=/var/lib/holdfast PORT=8080
USER holdfast
VOLUME /var/lib/holdfast
EXPOSE 8080
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s CMD curl -fsS http://127.0.0.1:$PORT/readyz
ENTRYPOINT ["/usr/sbin/holdfastd"]
