#!/bin/sh
# Run by berth-agent.service, as its last act and after its start. It does something only where the whole host goes down.
#
#   host-shutdown.sh leave    the host goes down: its guests are handed to other hosts while the agent still can
#   host-shutdown.sh back     the host is up again after that: it takes guests again
#
# Without this the agent would just end, its guests would be paused when the lease ends, and libvirt-guests would wait for
# five minutes until paused guests have shut down.
set -u
berth=$(cd "$(dirname "$0")/.." && pwd -P)/packages/cli/bin/berth.js
state=${BERTH_STATE_DIR:-/var/lib/berth}
# Written before the drain: a power cut in the middle of it must not leave the host drained for ever.
mark=$state/drained-by-shutdown

leave() {
  # Also after a crash systemd asks this first: it must not hold up the restart.
  [ "$(timeout 5 systemctl is-system-running 2> /dev/null)" = stopping ] || return 0
  # No agent follows, so this one takes no long lease for a restart.
  touch "${BERTH_RUN_DIR:-/run/berth}/final-stop"
  # A host that a person drained stays drained. (Six blanks: its own line of the answer, not that of another host.)
  if ! "$berth" status -o json 2> /dev/null | grep -q '^ \{6\}"draining": true'; then : > "$mark"; fi
  # Live moves (moves.at_shutdown) may take longer than the unit's time for a stop. The drain has its own end.
  while sleep 20; do systemd-notify EXTEND_TIMEOUT_USEC=60000000; done > /dev/null 2>&1 &
  "$berth" drain --anyway --wait --boot-after at_shutdown --timeout "${BERTH_DRAIN_TIMEOUT:-60s}"
  drained=$?
  # What is held has refused the drain, or stayed behind: it is shut down here, and waits for this host. 4: nothing is held.
  "$berth" hold --switching-off 2> /dev/null
  case $? in 0) drained=0 ;; 1) drained=1 ;; esac
  kill $!
  [ "$drained" = 0 ] && return 0
  # No host to hand over to, or a guest that takes too long. What is left would be paused in a moment, so it ends here.
  switch_off qemu:///system --graceful
  switch_off xen:///system
  switch_off lxc:///system
}

# switch_off URI [OPTION]: the guests there that this host owns
switch_off() {
  virsh -q -c "$1" list --name 2> /dev/null | while IFS= read -r guest; do
    [ -n "$guest" ] && grep -qF "\"$guest\"" "$state/owned-guests" || continue
    echo "host-shutdown: powering off $guest, which was not moved to another host"
    virsh -q -c "$1" destroy ${2:-} -- "$guest"
  done
}

back() {
  [ -e "$mark" ] || return 0
  "$berth" undrain && rm -f "$mark"
}

case ${1:-} in
  leave) leave ;;
  back) back ;;
  *) echo "usage: host-shutdown.sh leave | back" >&2; exit 64 ;;
esac
