# Read by set-up.sh. Each release has a folder of its own below /usr/lib/berth, which nothing writes into afterwards. `current` is a link to the
# one in use, `previous` to the one before.

# Writes this release into its folder and tries it there. Hard links where the file system allows, so that the copy costs nothing.
# The folder's name, in $name, tells its content.
write_release() {
  node=$("$berth/packages/cli/bin/berth.js" --node-path)
  name=$("$berth/packages/cli/bin/berth.js" --version)-$(cat "$berth"/packages/cli/dist/*.mjs | sha256sum | cut -c 1-8)
  if [ ! -d "$root$releases/$name" ]; then
    draft=$root$releases/.draft
    rm -rf "$draft"
    mkdir -p "$draft/packages/cli"
    for part in package.json deploy docs packages/cli/bin packages/cli/dist; do
      # An image may have left the pages out.
      [ -e "$berth/$part" ] || continue
      cp -al "$berth/$part" "$draft/$part" 2> /dev/null || { rm -rf "${draft:?}/$part"; cp -a "$berth/$part" "$draft/$part"; }
    done
    rm -f "$draft/packages/cli/dist/sources.json"
    [ -x "$draft/packages/cli/bin/node" ] || ln "$node" "$draft/packages/cli/bin/node" 2> /dev/null || cp "$node" "$draft/packages/cli/bin/node"
    "$draft/packages/cli/bin/berth.js" --version > /dev/null || refuse_release "$draft"
    mv "$draft" "$root$releases/$name"
    say "wrote $releases/$name"
  fi
  [ "$(readlink "$root$current" || true)" = "$name" ] || try_release || refuse_release "$root$releases/$name"
}

# Loads all that agent and dead-man load, with this host's configuration and fleet, while the old ones still run. Their first start compiles
# it, which takes as long as loading it: so this is not done within the lease.
try_release() {
  live && [ -e /var/lib/berth/fleet.json ] || return 0
  XDG_CACHE_HOME=/var/lib/berth/cache BERTH_COMPILE=yes "$releases/$name/packages/cli/bin/berth.js" agent
}

# One that does not run must never become the one in use.
refuse_release() {
  rm -rf "$1"
  fail "this release failed to run on this host (see above): nothing was changed"
  exit 3
}

# use_release NAME: one rename, so that hook and command find a whole release at every moment.
use_release() {
  before=$(readlink "$root$current" || true)
  earlier=$(readlink "$root$releases/previous" || true)
  [ "$before" = "$1" ] && return 0
  point current "$1"
  point previous "$before"
  changed=yes
}

# point LINK NAME: without a name there is no such release
point() {
  if [ -z "$2" ]; then rm -f "$root$releases/$1"; return; fi
  ln -sfn "$2" "$root$releases/.link"
  mv -fT "$root$releases/.link" "$root$releases/$1"
}

# Takes the new release into use where Berth runs, or goes back to the one before. What began in that ends in it, so it stays.
restart_both() {
  [ "${changed:-no}" = yes ] || return 0
  if live; then
    running=
    for unit in berth-dead-man.service berth-agent.service; do
      if systemctl -q is-active "$unit"; then running="$running $unit"; fi
    done
    hold_for_restart "$before"
    restart_running || leave_release
    end_restart_hold
    end_other_dead_man
  fi
  for old in "$root$releases"/*-????????; do
    case ${old##*/} in "$(readlink "$root$current")" | "$(readlink "$root$releases/previous")") ;; *) rm -rf "$old" ;; esac
  done
}

# First the dead-man, which is ready when it has polled; then the agent, within the long lease that it takes when it stops.
restart_running() {
  for unit in $running; do systemctl restart "$unit" || return 1; done
}

leave_release() {
  logs="journalctl -u berth-dead-man -u berth-agent"
  [ -n "$before" ] || { fail "Berth failed to start: see $logs"; exit 3; }
  failed=$(readlink "$current")
  point current "$before"
  point previous "$earlier"
  install_its_parts
  restart_running || fail "the previous release $before also failed to start: see $logs"
  end_restart_hold
  rm -rf "${releases:?}/$failed"
  fail "release $failed failed to start and was rolled back to $before: see $logs"
  exit 3
}

# Hook and units are those of the release in use.
install_its_parts() {
  berth=$root$releases/$(readlink "$root$current")
  install_hooks
  install_units
}

# warn_of_downgrade VERSION: warns of state that this release would ignore, and fails if there is any
warn_of_downgrade() {
  state=$(cat "$root/etc/berth/config.yaml" "$root"/etc/berth/conf.d/*.yaml 2> /dev/null |
    sed -n "s|^state_dir: *[\"']\{0,1\}\(/[^\"'#[:space:]]*\).*|\1|p" | tail -n 1)
  state=$root${BERTH_STATE_DIR:-${state:-/var/lib/berth}}
  is_safe=yes
  case $1 in 0.[01].*) warn_of_pushed_policy "$1" ;; esac
  # Of the two releases numbered 0.2.0, only e1c7737 knows stops and cordons.
  case $1 in 0.2.0+*e1c7737*) ;; 0.[012].*) warn_of_stops "$1" ;; esac
  [ $is_safe = yes ]
}

warn_of_pushed_policy() {
  pushed=$(sed -n 's/.*"path": *"\([^"]*\)".*/\1/p' "$state/pushed-policy/followed.json" 2> /dev/null || true)
  [ -n "$pushed" ] || return 0
  say "warning: release $1 ignores the pushed policy that this host follows: the host's own old policy applies again, and may shut guests down." >&2
  say "  Copy the files in $(dirname "$pushed") to /etc/berth/policy first." >&2
  is_safe=no
}

# Only a running agent can rule out stops and cordons. Without its answer, the warning is printed.
warn_of_stops() {
  [ -e "$state/fleet.json" ] || return 0
  if live && status=$("$berth/packages/cli/bin/berth.js" status -o json 2> /dev/null < /dev/null); then
    case $status in *'"GUEST_STOPPED"'* | *'"CORDONED"'*) ;; *) return 0 ;; esac
  fi
  say "warning: release $1 ignores stops and cordons: it may start stopped guests, and place guests on a cordoned host." >&2
  say "  See berth status. Start the stopped guests or set them down in policy, and drain the cordoned hosts first." >&2
  is_safe=no
}

# A job can have a terminal too (ssh -tt), so the rollback proceeds if nobody answers.
confirm_downgrade() {
  [ -t 0 ] && [ -t 2 ] || return 0
  printf 'Go back now? Without an answer, the rollback proceeds in 20 s. [y/N] ' >&2
  answer=$(timeout --foreground 20 sh -c 'read -r line && echo "$line."') || { echo >&2; return 0; }
  case $answer in [yY]*) ;; *) fail "nothing was changed"; exit 1 ;; esac
}

# Back to the release before, and with a second call forth again.
go_back() {
  [ -d "$root$releases/previous/" ] || { fail "cannot roll back: no earlier release is installed on this host"; exit 1; }
  warn_of_downgrade "$(readlink "$root$releases/previous")" || confirm_downgrade
  use_release "$(readlink "$root$releases/previous")"
  install_its_parts
  restart_both
  say "release $(readlink "$root$current") is now active"
}
