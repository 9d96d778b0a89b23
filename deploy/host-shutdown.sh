#!/bin/sh
# Run by berth-agent.service before the agent stops and after it starts. It acts only around a shutdown of the host.
#
#   host-shutdown.sh leave    at shutdown: moves or stops the guests while the agent still runs
#   host-shutdown.sh back     at the next boot: undrains the host
#
# Without it, the guests would be paused when the lease expires, and libvirt-guests would wait five minutes for the
# paused guests to shut down.
set -u
berth=$(cd "$(dirname "$0")/.." && pwd -P)/packages/cli/bin/berth.js
state=${BERTH_STATE_DIR:-/var/lib/berth}
# Written before the drain, so that a power cut during the drain does not leave the host drained permanently.
marker=$state/drained-by-shutdown

leave() {
  # systemd also runs this after a crash, when it must not delay the restart.
  [ "$(timeout 5 systemctl is-system-running 2> /dev/null)" = stopping ] || return 0
  # The agent will not restart, so it must not take a long lease.
  touch "${BERTH_RUN_DIR:-/run/berth}/final-stop"
  # A host that an operator drained stays drained. The indentation of six spaces selects this host's own field.
  if ! "$berth" status -o json 2> /dev/null | grep -q '^ \{6\}"draining": true'; then : > "$marker"; fi
  # Slow guests and live migrations may exceed the unit's stop timeout. The agent limits the time itself.
  while sleep 20; do systemd-notify EXTEND_TIMEOUT_USEC=60000000; done > /dev/null 2>&1 &
  "$berth" host-shutdown --yes
  status=$?
  kill $!
  [ "$status" = 0 ] && return 0
  # The agent does not respond or has no lease, or BERTH_DRAIN_TIMEOUT has passed. Power off the remaining guests, which
  # are paused or soon will be.
  power_off_at qemu:///system --graceful
  power_off_at xen:///system
  power_off_at lxc:///system
}

# power_off_at URI [OPTION]: destroys the active guests that this host owns.
power_off_at() {
  virsh -q -c "$1" list --name 2> /dev/null | while IFS= read -r guest; do
    [ -n "$guest" ] && grep -qF "\"$guest\"" "$state/owned-guests" || continue
    echo "host-shutdown: powering off $guest, which could not be shut down"
    virsh -q -c "$1" destroy ${2:-} -- "$guest"
  done
}

back() {
  [ -e "$marker" ] || return 0
  "$berth" undrain && rm -f "$marker"
}

case ${1:-} in
  leave) leave ;;
  back) back ;;
  *) echo "usage: host-shutdown.sh leave | back" >&2; exit 64 ;;
esac
