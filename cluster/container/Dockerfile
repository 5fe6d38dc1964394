# From the root of a clone:
#   npm pack --pack-destination cluster/container
#   docker build --tag holdfast:0.9.0 cluster/container

# Needs glibc, a shell, Node.js and npm; and either tini or apt-get.
ARG BASE=docker.io/library/node:26-bookworm-slim
FROM ${BASE}

ARG PACKAGE=holdfast-0.9.0.tgz
COPY ${PACKAGE} /tmp/holdfast.tgz

RUN command -v tini || { apt-get update && apt-get install --yes --no-install-recommends tini \
      && rm -r /var/lib/apt/lists/*; }

# The program belongs to root, so the node cannot change it. A new volume inherits the owner of its
# mount point.
RUN npm install --global --prefix /usr/local --ignore-scripts --no-audit --no-fund \
      --cache /tmp/npm /tmp/holdfast.tgz \
    && rm -r /tmp/npm /tmp/holdfast.tgz \
    && install -d -o 10001 -g 10001 -m 700 /var/lib/holdfast /var/backups/holdfast \
    && install -d /etc/holdfast/keys

LABEL org.opencontainers.image.title="Holdfast" org.opencontainers.image.licenses="Apache-2.0"
ENV HOME=/var/lib/holdfast HOLDFAST_DATA_DIR=/var/lib/holdfast HOLDFAST_LISTEN=0.0.0.0
# Numeric, so that Kubernetes can verify runAsNonRoot.
USER 10001:10001
VOLUME /var/lib/holdfast
EXPOSE 7400 7401 7402 7403

# As PID 1, Node.js would ignore signals until it has handlers, and would reap no orphans.
ENTRYPOINT ["tini", "--", "holdfast"]
CMD ["--help"]
