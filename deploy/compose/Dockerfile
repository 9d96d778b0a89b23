# A node of the demo fleet: libvirtd, QEMU, the dead-man and the agent in one container (docs/installation.md). Any
# Debian 12 image works as the base; without a registry, `deploy/compose.sh base` builds one. Packages in the base are
# not reinstalled, and npm uses its CA certificates.
ARG BASE=debian:12-slim

# Provides the Debian package: the file PACKAGE, or one that deploy/deb.sh builds from the checkout.
FROM ${BASE} AS package
WORKDIR /build
COPY . .
ARG PACKAGE=
# The commit's hash and time are passed in, because .git is not part of the build context.
ARG COMMIT="unknown 0"
# Install from the lockfile, including the bundled Node, and run no package's scripts. npm omits the link to Node when
# it omits the other architecture's package. Keep only the result, because writing node_modules into a layer takes as
# long as installing it.
RUN if [ -n "$PACKAGE" ]; then \
      [ -f "$PACKAGE" ] || { echo "BERTH_PACKAGE: there is no file $PACKAGE in the checkout" >&2; exit 1; }; \
      cp "$PACKAGE" /berth.deb; exit; \
    fi; \
    command -v npm > /dev/null || { apt-get update -q \
      && DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends ca-certificates npm; } \
 && export NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt \
 && npm ci --ignore-scripts \
 && ln -sf "../node-linux-$(uname -m | sed 's/x86_64/x64/; s/aarch64/arm64/')/bin/node" node_modules/.bin/node \
 && echo "$COMMIT" > packages/cli/build/commit.txt \
 && mv "$(DEB_COMPRESS=-Znone deploy/deb.sh /tmp)" /berth.deb \
 && rm -rf node_modules "$(npm config get cache)"

# `--target witness` builds an image that only votes, for machines that run containers but cannot install packages.
FROM ${BASE} AS witness
COPY --from=package /berth.deb /tmp/
RUN dpkg -i /tmp/berth.deb && rm /tmp/berth.deb
VOLUME /var/lib/berth
ENTRYPOINT ["berth", "witness"]

FROM ${BASE}
RUN { command -v libvirtd && command -v qemu-system-x86_64 && command -v tini; } > /dev/null || { apt-get update -q \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends \
      libvirt-daemon-system libvirt-clients qemu-system-x86 dnsmasq-base iproute2 iptables nftables procps tini \
 && apt-get clean && rm -rf /var/lib/apt/lists/*; }
COPY --from=package /berth.deb /tmp/
COPY test/support/tiny-guest.ts /tmp/
# The demo policy's guests need only this ROM.
RUN dpkg -i /tmp/berth.deb && mkdir -p /opt/berth && /usr/lib/berth/current/packages/cli/bin/node -e \
      'import("/tmp/tiny-guest.ts").then((guest) => fs.writeFileSync("/opt/berth/tiny.rom", guest.tinyRom()))' \
 && rm /tmp/berth.deb /tmp/tiny-guest.ts
# node.sh replaces systemd. Without tini, destroyed guests would remain as zombies.
ENTRYPOINT ["tini", "--", "/usr/lib/berth/current/deploy/compose/node.sh"]
