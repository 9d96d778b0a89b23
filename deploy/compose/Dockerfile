# One node of a fleet for trying things out: libvirtd, QEMU, dead-man and agent in one container (docs/installation.md).
# Any Debian 12 will do as the base. Without a registry, make one: deploy/compose.sh base. What a base has is not installed
# again, and what it trusts is what npm trusts.
ARG BASE=debian:12-slim

# The package that every host gets: the file PACKAGE, or what deploy/deb.sh makes of the checkout.
FROM ${BASE} AS package
WORKDIR /build
COPY . .
ARG PACKAGE=
# Hash and time of the commit. Git itself is not asked: its folder is not sent to the engine.
ARG COMMIT="unknown 0"
# Exactly what the lockfile says, Berth's own node included; no script of any package runs. npm leaves the link to
# node out where it left out its twin for another processor. Only the package is kept: writing node_modules into a layer
# takes as long as installing it.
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

# `--target witness`: a vote and nothing else, for a machine that takes containers and no packages.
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
# The ROM is all that the guests of the policy need.
RUN dpkg -i /tmp/berth.deb && mkdir -p /opt/berth && /usr/lib/berth/current/packages/cli/bin/node -e \
      'import("/tmp/tiny-guest.ts").then((guest) => fs.writeFileSync("/opt/berth/tiny.rom", guest.tinyRom()))' \
 && rm /tmp/berth.deb /tmp/tiny-guest.ts
# Standing in for what systemd starts on a host. Without tini, destroyed guests would remain as zombies.
ENTRYPOINT ["tini", "--", "/usr/lib/berth/current/deploy/compose/node.sh"]
