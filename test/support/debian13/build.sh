#!/bin/bash
# build.sh DIRECTORY PACKAGE...: builds the root file system of a minimal Debian 13 with these packages. Needs root,
# mmdebstrap and apt's package lists.
set -euo pipefail
root=${1:?usage: build.sh DIRECTORY PACKAGE...}
shift
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
[ -n "$mirror" ] || { echo "apt knows no Debian mirror: run apt-get update" >&2; exit 1; }

draft=$(mktemp -d "$root.XXXXXX")
trap 'rm -rf --one-file-system "$draft"' EXIT
chmod 755 "$draft"
# Pass on this machine's proxy settings, and its validity checks, which may be relaxed for a snapshot mirror.
settings=$(apt-config dump --no-empty Acquire::http Acquire::https Acquire::Check-Valid-Until Acquire::Check-Date)

# In a mount namespace, so that an interrupted build leaves no mount behind.
unshare --mount mmdebstrap --quiet --mode=root --variant=apt --include="$*" ${settings:+--aptopt="$settings"} \
  --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
  trixie "$draft" "deb $mirror trixie main"
rm -f "$draft/etc/resolv.conf" "$draft/etc/hostname"
printf '%s\n' '127.0.0.1 localhost' '::1 localhost' > "$draft/etc/hosts"
mv -T "$draft" "$root"
