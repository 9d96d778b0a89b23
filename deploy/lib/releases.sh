# Sourced by set-up.sh. Each release has its own immutable directory below /usr/lib/berth. `current` links to the active
# release, and `previous` to the one before it.

# Copies this release into its directory, with hard links where possible, and tests it there. Sets $name to the
# directory's name, which includes a hash of the content.
write_release() {
  node=$("$berth/packages/cli/bin/berth.js" --node-path)
  name=$("$berth/packages/cli/bin/berth.js" --version)-$(cat "$berth"/packages/cli/dist/*.mjs | sha256sum | cut -c 1-8)
  if [ ! -d "$root$releases/$name" ]; then
    staging=$root$releases/.draft
    rm -rf "$staging"
    manual="docs README.md CHANGELOG.md CONTRIBUTING.md test/README.md $(cd "$berth" && echo packages/*/README.md)"
    for part in package.json deploy packages/cli/bin packages/cli/dist $manual; do
      # An image may omit the manual.
      [ -e "$berth/$part" ] || continue
      mkdir -p "$(dirname "$staging/$part")"
      cp -al "$berth/$part" "$staging/$part" 2> /dev/null || { rm -rf "${staging:?}/$part"; cp -a "$berth/$part" "$staging/$part"; }
    done
    rm -f "$staging/packages/cli/dist/sources.json"
    [ -x "$staging/packages/cli/bin/node" ] || ln "$node" "$staging/packages/cli/bin/node" 2> /dev/null || cp "$node" "$staging/packages/cli/bin/node"
    "$staging/packages/cli/bin/berth.js" --version > /dev/null || refuse_release "$staging"
    mv "$staging" "$root$releases/$name"
    print_line "wrote $releases/$name"
  fi
  [ "$(readlink "$root$current" || true)" = "$name" ] || test_release || refuse_release "$root$releases/$name"
}

# Loads the code of the agent and the dead-man with this host's configuration and fleet, while the old ones still run.
# This also fills the compile cache, which would otherwise double their first start-up time while the lease runs out.
test_release() {
  is_live_host && [ -e /var/lib/berth/fleet.json ] || return 0
  XDG_CACHE_HOME=/var/lib/berth/cache BERTH_COMPILE=yes "$releases/$name/packages/cli/bin/berth.js" agent
}

# A release that fails to run must never become active.
refuse_release() {
  rm -rf "$1"
  fail "this release failed to run on this host (see above): nothing was changed"
  exit 3
}

# activate_release NAME: switches by one rename, so that the hook and the command always find a complete release.
activate_release() {
  before=$(readlink "$root$current" || true)
  earlier=$(readlink "$root$releases/previous" || true)
  [ "$before" = "$1" ] && return 0
  set_link current "$1"
  set_link previous "$before"
  changed=yes
}

# set_link LINK NAME: an empty name removes the link.
set_link() {
  if [ -z "$2" ]; then rm -f "$root$releases/$1"; return; fi
  ln -sfn "$2" "$root$releases/.link"
  mv -fT "$root$releases/.link" "$root$releases/$1"
}

# Restarts the running services with the new release, and rolls back if that fails. The previous release is kept,
# because processes that started from it may still need its files.
restart_services() {
  [ "${changed:-no}" = yes ] || return 0
  if is_live_host; then
    running=
    for unit in berth-dead-man.service berth-agent.service; do
      if systemctl -q is-active "$unit"; then running="$running $unit"; fi
    done
    # @until 0.7.0: an agent may have written these after the feeder ended, during a return to release 0.5.0.
    [ -e "$releases/$before/deploy/feed-watchdog.sh" ] || rm -f /run/berth/watchdog-permit /run/berth/watchdog-extension
    restart_running || revert_failed_release
    stop_stray_dead_man
  fi
  for old in "$root$releases"/*-????????; do
    case ${old##*/} in "$(readlink "$root$current")" | "$(readlink "$root$releases/previous")") ;; *) rm -rf "$old" ;; esac
  done
}

# Restarts the dead-man first, which is ready after its first poll. The agent then restarts within the long lease that
# it takes when it stops.
restart_running() {
  for unit in $running; do systemctl restart "$unit" || return 1; done
}

revert_failed_release() {
  logs="journalctl -u berth-dead-man -u berth-agent"
  [ -n "$before" ] || { fail "Berth failed to start: see $logs"; exit 3; }
  failed=$(readlink "$current")
  set_link current "$before"
  set_link previous "$earlier"
  install_active_release_files
  restart_running || fail "the previous release $before also failed to start: see $logs"
  rm -rf "${releases:?}/$failed"
  fail "release $failed failed to start and was rolled back to $before: see $logs"
  exit 3
}

# Installs the hook and the units of the active release.
install_active_release_files() {
  berth=$root$releases/$(readlink "$root$current")
  install_hooks
  install_units
}

downgrade_guard=/etc/berth/conf.d/00-refused-release.yaml
kept_release=/usr/lib/berth/.previous

# refuses_release VERSION: succeeds, and says why, if that release must not follow this one on a host.
refuses_release() {
  case $1 in
    0.[0-4].*)
      print_line "release ${1%%[+-]*} cannot follow this one: it would not protect what later releases have stored." >&2
      print_line "  Go back no further than release 0.5.0." >&2
      ;;
    # @until 0.7.0
    0.5.*)
      has_unfinished_job || return 1
      print_line "release ${1%%[+-]*} cannot follow this one yet: it would continue an unfinished job without this release's checks." >&2
      print_line "  Try again when berth get jobs shows none as running or waiting; berth cancel ends one." >&2
      ;;
    *) return 1 ;;
  esac
}

# Reads the stored copies of the fleet's jobs, because the agent may be down.
has_unfinished_job() {
  state=$(cat "$root/etc/berth/config.yaml" "$root"/etc/berth/conf.d/*.yaml 2> /dev/null |
    sed -n "s|^state_dir: *[\"']\{0,1\}\(/[^\"'#[:space:]]*\).*|\1|p" | tail -n 1)
  grep -qsE '"phase":"(forward|backward)"' "$root${BERTH_STATE_DIR:-${state:-/var/lib/berth}}"/jobs/*.json
}

# dpkg ignores a refusal by the installed package. But an older release tests itself with this host's configuration
# before it becomes active, and fails at a key that it does not know.
block_older_release() {
  printf '%s\n' "# Keeps an earlier release from becoming active. Installing release 0.6.0 or later again removes this file." \
    "refuse_outdated_release: true" > "$root$downgrade_guard"
  print_line "  Before anything else, install this release again: the refusal leaves the package half configured." >&2
  # The refused release deletes its own directory, which may be the one that `back` needs.
  [ ! -d "$root$releases/previous/" ] || [ -d "$root$kept_release" ] || cp -al "$root$releases/previous/." "$root$kept_release"
}

unblock_older_release() {
  rm -f "$root$downgrade_guard"
  [ -d "$root$kept_release" ] || return 0
  if [ -L "$root$releases/previous" ] && [ ! -d "$root$releases/previous/" ]; then
    mv "$root$kept_release" "$root$releases/$(readlink "$root$releases/previous")"
  else rm -rf "$root$kept_release"; fi
}

# The package has made this check in its preinst.
refuse_outdated_hosts() {
  [ -n "${DPKG_MAINTSCRIPT_NAME:-}" ] || DPKG_ROOT=$root sh "$berth/deploy/debian/preinst" upgrade || exit 3
}

# Switches to the previous release. A second call switches forward again.
roll_back() {
  [ -d "$root$releases/previous/" ] || { fail "cannot roll back: no earlier release is installed on this host"; exit 1; }
  name=$(readlink "$root$releases/previous")
  if refuses_release "$name"; then fail "nothing was changed"; exit 1; fi
  # @until 0.7.0: release 0.5.0 still works with older hosts.
  case $name in 0.5.*) ;; *) refuse_outdated_hosts ;; esac
  test_release || { fail "release $name failed to run on this host (see above): nothing was changed"; exit 1; }
  activate_release "$name"
  install_active_release_files
  restart_services
  print_line "release $(readlink "$root$current") is now active"
}
