#!/bin/bash
# A container's replacement for systemd: starts libvirtd, the dead-man and the agent, and restarts them when they exit.
# At its first start, the node creates the fleet or joins it with a token from the shared directory.
#   BERTH_FOUNDS="h2 h3"   create the fleet, and write a join token for each of these nodes (unset: join)
#   BERTH_PROFILE=NAME     the new fleet's timing profile
#   BERTH_WITNESS=yes      only vote, and run no libvirtd
set -eu
name=$(hostname)
tokens=/fleet
log() { echo "node.sh: $*"; }

# A container inherits the machine's boot id. Generate a new one, as a real host does at every boot.
cat /proc/sys/kernel/random/uuid > /run/boot-id
# Docker mounts /proc/sys read-only, but libvirt must enable forwarding for its networks.
umount /proc/sys 2>/dev/null || true
mount --bind /run/boot-id /proc/sys/kernel/random/boot_id
mkdir -p /dev/net /run/berth /run/lock /run/libvirt
[ -e /dev/net/tun ] || mknod /dev/net/tun c 10 200

prepare_libvirt() {
  grep -q '^# berth' /etc/libvirt/qemu.conf || cat >> /etc/libvirt/qemu.conf <<'CONF'
# berth: a container's root cannot change file owners, or create cgroups and namespaces for guests.
user = "root"
group = "root"
dynamic_ownership = 0
remember_owner = 0
security_driver = "none"
namespaces = [ ]
cgroup_controllers = [ ]
stdio_handler = "file"
CONF
  # All containers see the same hardware, so libvirt would otherwise give them the same host UUID.
  grep -q '^host_uuid' /etc/libvirt/libvirtd.conf || cat >> /etc/libvirt/libvirtd.conf <<CONF
host_uuid = "$(cat /proc/sys/kernel/random/uuid)"
auth_unix_rw = "none"
CONF
}

configure() {
  classes=
  if [ -r /dev/kvm ] && [ -w /dev/kvm ]; then classes=kvm_here; elif [ -z "${BERTH_WITNESS:-}" ]; then
    log "/dev/kvm is not available: QEMU emulates the guests' CPUs"
  fi
  printf 'classes: [%s]\n' "$classes" > /etc/berth/conf.d/node.yaml
}

# A real device would reset the machine. The container ends with this script, and its guests with it.
simulate_watchdog() {
  mkfifo -m 600 /run/simulated-watchdog
  "${0%/*}/simulated-watchdog.sh" /run/simulated-watchdog kill -KILL $$ &
  echo 'watchdog: /run/simulated-watchdog' >> /etc/berth/conf.d/node.yaml
}

address() { ip -4 -o addr show scope global | awk '{ sub("/.*", "", $4); print $4; exit }'; }

create_or_join_fleet() {
  [ ! -e /var/lib/berth/fleet.json ] || return 0
  listen="/ip4/$(address)/tcp/7946"
  if [ -n "${BERTH_FOUNDS:-}" ]; then
    rm -f "$tokens"/*.token
    berth fleet init --profile "${BERTH_PROFILE:-lan-guarded}" --listen "$listen"
    for other in $BERTH_FOUNDS; do
      berth token create > "$tokens/.$other"
      mv "$tokens/.$other" "$tokens/$other.token"
    done
    log "fleet created; wrote tokens for $BERTH_FOUNDS"
    return
  fi
  log "waiting for a join token"
  until [ -s "$tokens/$name.token" ]; do sleep 0.2; done
  until berth fleet join - --listen "$listen" ${BERTH_WITNESS:+--witness} < "$tokens/$name.token"; do
    # The first host's agent may not be listening yet.
    sleep 1
  done
  log "joined the fleet"
}

# supervise NAME COMMAND...: the equivalent of Restart=always.
supervise() {
  service=$1; shift
  while :; do
    "$@" && status=0 || status=$?
    log "$service exited with status $status; restarting it"
    sleep 0.5
  done
}

stop() {
  log "stopping"
  trap '' TERM INT
  # Stop the agent first, so that it can notify its peers while everything else still runs. The guests stop with the
  # container, so the agent must not take a long lease.
  touch /run/berth/final-stop || true
  pkill -TERM -f 'berth.js agent' || true
  for _ in $(seq 100); do pgrep -f 'berth.js agent' > /dev/null || break; sleep 0.1; done
  exit 0
}

configure
[ -n "${BERTH_WITNESS:-}" ] || simulate_watchdog
create_or_join_fleet
if [ -z "${BERTH_WITNESS:-}" ]; then
  prepare_libvirt
  virtlogd -d
  supervise libvirtd libvirtd &
  until virsh -q -c qemu:///system version > /dev/null 2>&1; do sleep 0.1; done
fi
# A witness has no guests, but its dead-man starts the standby that keeps its vote.
supervise dead-man berth dead-man &
supervise agent berth agent &
trap stop TERM INT
wait
