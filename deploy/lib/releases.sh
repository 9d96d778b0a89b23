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
    hold_for_restart "$before"
    restart_running || revert_failed_release
    end_restart_hold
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
  end_restart_hold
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

pin_guard=/etc/berth/conf.d/00-pinned-claims.yaml

find_state() {
  state=$(cat "$root/etc/berth/config.yaml" "$root"/etc/berth/conf.d/*.yaml 2> /dev/null |
    sed -n "s|^state_dir: *[\"']\{0,1\}\(/[^\"'#[:space:]]*\).*|\1|p" | tail -n 1)
  state=$root${BERTH_STATE_DIR:-${state:-/var/lib/berth}}
}

# warn_of_downgrade VERSION: warns of state that this release would ignore, and fails if there is any
warn_of_downgrade() {
  find_state
  is_safe=yes
  case $1 in 0.[01].*) warn_of_pushed_policy "$1" ;; 0.2.*) warn_of_large_policy "$1" ;; esac
  # Of the two releases numbered 0.2.0, only e1c7737 knows stops and cordons.
  case $1 in 0.2.0+*e1c7737*) warn_of_many_stops "$1" ;; 0.[012].*) warn_of_stops "$1" ;; esac
  [ $is_safe = yes ]
}

# ignores_pins VERSION: succeeds, and says why, if that release must not run here because the fleet uses pinned claims
ignores_pins() {
  case $1 in 0.[0-3].*) ;; *) return 1 ;; esac
  find_state
  rm -f "$root$pin_guard"
  pushed=$(sed -n 's/.*"path": *"\([^"]*\)".*/\1/p' "$state/pushed-policy/followed.json" 2> /dev/null || true)
  # The files count too, because the agent may be down, and an older one does not start with this value.
  agent_status | grep -q '"pinned": *\[' ||
    grep -rqs '^[^#]*run_if_pinned' "$root/etc/berth" ${pushed:+"$root$(dirname "$pushed")"} || return 1
  print_line "release $1 does not know pinned claims, and could start a pinned guest a second time." >&2
  print_line "  Remove run_if_pinned from the policy and the configuration of every host first, and wait for the events UNPINNED." >&2
}

# has_unfinished_jobs VERSION: waits for jobs that this release would abandon. It succeeds, and says why, if some remain.
has_unfinished_jobs() {
  case $1 in 0.[0-3].*) ;; *) return 1 ;; esac
  find_state
  waited=0
  while grep -qsE '"phase":"(forward|backward)","at":' "$state"/jobs/*.json; do
    if [ "$waited" -ge "${BERTH_JOB_WAIT:-600}" ]; then
      print_line "release $1 does not know jobs, and would leave a guest command half done." >&2
      print_line "  Try again when berth get jobs shows none as running or waiting; berth cancel ends one." >&2
      return 0
    fi
    [ "$waited" -gt 0 ] || print_line "waiting for unfinished jobs; see berth get jobs" >&2
    sleep 1
    waited=$((waited + 1))
  done
  return 1
}

# has_volumes VERSION: succeeds, and says why, if guests use volumes that this release would mishandle
has_volumes() {
  case $1 in 0.[0-3].*) ;; *) return 1 ;; esac
  find_state
  grep -lZsE '/berth-[A-Za-z0-9-]+-[0-9a-f]{8}' "$state"/definitions/*.definition |
    xargs -0r grep -L '"off[\":]*deleted' | grep -q . || return 1
  print_line "release $1 does not know pools. It would start no DRBD volume, and could return a moved guest to its old disks." >&2
  print_line "  Delete the guests that have disks in pools first, or stay on this release." >&2
}

refuses_release() {
  ignores_pins "$1" || has_volumes "$1" || has_unfinished_jobs "$1"
}

# dpkg ignores a refusal by the installed package. But an older release tests itself with this host's configuration
# before it becomes active, and fails at a key that it does not know.
block_older_release() {
  printf '%s\n' "# The fleet has pinned claims, volumes or unfinished jobs. Installing release 0.4.0 or later again removes this file." \
    "refuse_downgrade: true" > "$root$pin_guard"
}

warn_of_pushed_policy() {
  pushed=$(sed -n 's/.*"path": *"\([^"]*\)".*/\1/p' "$state/pushed-policy/followed.json" 2> /dev/null || true)
  [ -n "$pushed" ] || return 0
  print_line "warning: release $1 ignores the pushed policy that this host follows: the host's own old policy applies again, and may shut guests down." >&2
  print_line "  Copy the files in $(dirname "$pushed") to /etc/berth/policy first." >&2
  is_safe=no
}

warn_of_large_policy() {
  documents=$state/pushed-policy/documents
  newest=$(find "$documents" -name '[0-9]*.json' -printf '%f %s\n' 2> /dev/null | sort -n | tail -n 1)
  [ -n "$newest" ] && [ "${newest#* }" -gt 500000 ] || return 0
  print_line "warning: the pushed policy has more than 500 kB compressed, and release $1 can neither read nor receive a policy of that size." >&2
  print_line "  Push a smaller policy first." >&2
  is_safe=no
}

agent_status() {
  is_live_host && "$berth/packages/cli/bin/berth.js" status -o json 2> /dev/null < /dev/null
}

# The stops stay in force, but that release sends all of them in each message about a hold, whose size is limited.
warn_of_many_stops() {
  stopped=$(agent_status | grep -o '"by":' | grep -c . || true)
  [ "$stopped" -gt 200 ] || return 0
  print_line "warning: $stopped guests are stopped, and release $1 supports about 200: holds, planned agent restarts and berth start may fail." >&2
  print_line "  Set the stopped guests down in policy, and lift their stops with berth start first." >&2
  is_safe=no
}

# Only a running agent can rule out stops and cordons. Without its answer, the warning is printed.
warn_of_stops() {
  [ -e "$state/fleet.json" ] || return 0
  if status=$(agent_status); then
    case $status in *'"GUEST_STOPPED"'* | *'"CORDONED"'*) ;; *) return 0 ;; esac
  fi
  print_line "warning: release $1 ignores stops and cordons: it may start stopped guests, and place guests on a cordoned host." >&2
  print_line "  See berth status. Start the stopped guests or set them down in policy, and drain the cordoned hosts first." >&2
  is_safe=no
}

# A job can have a terminal too (ssh -tt), so the rollback proceeds if nobody answers.
confirm_downgrade() {
  [ -t 0 ] && [ -t 2 ] || return 0
  printf 'Go back now? Without an answer, the rollback proceeds in 20 s. [y/N] ' >&2
  answer=$(timeout --foreground 20 sh -c 'read -r line && echo "$line."') || { echo >&2; return 0; }
  case $answer in [yY]*) ;; *) fail "nothing was changed"; exit 1 ;; esac
}

# Switches to the previous release. A second call switches forward again.
roll_back() {
  [ -d "$root$releases/previous/" ] || { fail "cannot roll back: no earlier release is installed on this host"; exit 1; }
  if refuses_release "$(readlink "$root$releases/previous")"; then fail "nothing was changed"; exit 1; fi
  warn_of_downgrade "$(readlink "$root$releases/previous")" || confirm_downgrade
  activate_release "$(readlink "$root$releases/previous")"
  install_active_release_files
  restart_services
  print_line "release $(readlink "$root$current") is now active"
}
