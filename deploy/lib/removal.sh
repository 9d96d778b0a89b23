# Sourced by set-up.sh. Uninstalls Berth without leaving a guest running that another host may also start.

owned=$root/var/lib/berth/owned-guests
owns_guests() { [ -s "$owned" ] && ! grep -q '\[\]$' "$owned"; }
is_in_fleet() { [ -e "$root/var/lib/berth/fleet.json" ]; }

# Printed before any change, because a package manager does not ask for confirmation.
print_removal_notice() {
  print_line "Removing Berth. Configuration and policy (/etc/berth) are kept, as is this host's fleet state (/var/lib/berth)."
  print_line "A purge (dpkg -P berth) deletes both, including this host's key and vote."
  if is_in_fleet; then
    print_line "This host still belongs to a fleet. To remove it permanently, run on the host with the fleet key: berth fleet remove $(uname -n)"
  fi
  if [ -e "$root/var/lib/berth/fleet.key" ]; then
    print_line "This host has the fleet key, without which no host can join or leave: back up /var/lib/berth/fleet.key before a purge."
  fi
}

# Refuses to uninstall while this host owns guests, unless Berth has already been removed by force.
refuse_if_owning_guests() {
  [ -L "$root$current" ] && owns_guests || return 0
  [ "${1:-}" = --force ] && return 0
  fail "this host still owns guests: $(sed 's/.*\[\(.*\)\].*/\1/' "$owned")
  berth drain --wait          moves them to other hosts
  berth fleet leave           on the fleet's last host: leaves them running
  $current/deploy/set-up.sh uninstall --force    powers them off here; they fail over to other hosts"
  exit 1
}

# active_owned_guests URI: prints the active guests that this host owns, one per line.
active_owned_guests() {
  virsh -q -c "$1" list --name 2> /dev/null | while IFS= read -r guest; do
    if [ -n "$guest" ] && grep -qF "\"$guest\"" "$owned"; then print_line "$guest"; fi
  done
}

# power_off_at URI [OPTION]: runs `virsh destroy OPTION` once for each such guest, and adds the guest to $remaining.
power_off_at() {
  while IFS= read -r guest; do
    [ -n "$guest" ] || continue
    remaining="$remaining $guest"
    print_line "powering off $guest"
    virsh -q -c "$1" destroy ${2:-} -- "$guest" < /dev/null || true
  done << GUESTS
$(active_owned_guests "$1")
GUESTS
}

# Other hosts start these guests when the lease expires, so the dead-man must keep running until all are off.
power_off_guests() {
  owns_guests || return 0
  for _ in $(seq 60); do
    remaining=
    power_off_at qemu:///system --graceful
    # Only the QEMU driver supports --graceful.
    power_off_at xen:///system
    power_off_at lxc:///system
    [ -n "$remaining" ] || return 0
    sleep 1
  done
  fail "could not power off ${remaining# }, so the dead-man keeps running: stop each with virsh destroy, then uninstall again"
  exit 1
}

# `berth agent --with-dead-man` starts a dead-man that outlives the agent, and that would compete with the unit's.
stop_stray_dead_man() {
  unit_pid=$(systemctl show -P MainPID berth-dead-man.service)
  # Read repeatedly, because two dead-man processes overwrite each other's heartbeat.
  for _ in 1 2 3 4 5; do
    pid=$(sed -n 's/.*"pid":\([0-9]*\).*/\1/p' /run/berth/dead-man-heartbeat 2> /dev/null || true)
    if [ -n "$pid" ] && [ "$pid" != "$unit_pid" ] && grep -qs dead-man "/proc/$pid/cmdline"; then
      print_line "stopping a dead-man that was started outside systemd (pid $pid)"
      kill "$pid"
    fi
    sleep 0.1
  done
}

# Guests that are off, or in no fleet, do not prevent a removal, but must be able to start afterward.
hand_guests_to_libvirt() {
  is_in_fleet || grep -qs /run/libvirt/berth/seeds/ /etc/libvirt/qemu/*.xml || return 0
  [ -x "$current/packages/cli/bin/berth.js" ] || return 0
  status=0
  notes=$("$current/packages/cli/bin/berth.js" fleet leave --prepare 2>&1) || status=$?
  # 6: the fleet has other hosts, so the hook of an earlier fleet must not activate a volume here.
  if [ $status = 6 ]; then
    for driver in $drivers; do remove "/etc/libvirt/hooks/$driver.d/60-guest-storage"; done
  elif [ -n "$notes" ]; then print_line "$notes"; fi
}

# The feeder disarms the watchdog device and ends once its script is gone.
wait_for_feeder() {
  for _ in $(seq 100); do
    systemctl -q is-active berth-watchdog.service || return 0
    sleep 0.1
  done
}

uninstall_all() {
  link_node
  refuse_if_owning_guests "${1:-}"
  print_removal_notice
  if is_live_host; then
    # The fleet's last host can leave its guests running, because no other host could start them.
    if owns_guests && notes=$("$current/packages/cli/bin/berth.js" fleet leave --operator set-up 2>&1); then
      print_line "$notes"
      print_line "this was the last host of its fleet: its guests keep running"
    else hand_guests_to_libvirt; fi
    # The agent will not restart, so it must not take a long lease.
    [ ! -d /run/berth ] || touch /run/berth/final-stop
    systemctl -q disable --now berth-maintain.timer 2> /dev/null || true
    systemctl -q disable --now berth-agent.path berth-agent.service 2> /dev/null || true
    power_off_guests
    systemctl -q disable --now berth-dead-man.service 2> /dev/null || true
    stop_stray_dead_man
  fi
  rm -rf "$root$releases"/*-???????? "$root$current" "$root$releases/previous" "$root$kept_release"
  if is_live_host; then wait_for_feeder; fi
  for unit in $units; do remove_unit "$unit"; done
  if is_live_host; then systemctl daemon-reload; fi
  for driver in $drivers; do
    for path in "/etc/libvirt/hooks/$driver.d/50-berth" "/etc/libvirt/hooks/$driver"; do
      if is_ours "$path"; then remove "$path"; fi
    done
  done
  for path in $command_path $man_page_path $needrestart_path $udev_rules_path; do
    if is_ours "$path"; then remove "$path"; fi
  done
  remove_firewall_definitions
}

# firewalld refuses a configuration that names an unknown service, and would lock everyone out at its next start.
remove_firewall_definitions() {
  for service in berth berth-direct berth-drbd berth-status; do
    path=$firewalld_services/$service.xml
    [ -e "$root$path" ] && is_ours $path || continue
    if grep -Erqs --include='*.xml' "(<service +name|<include +service)=.${service}[\"']" "$root/etc/firewalld"; then
      print_line "kept $path, which firewalld still uses: run firewall-cmd --permanent --remove-service=$service, then delete the file"
    else remove $path; fi
  done
  if is_ours $ufw_profiles; then remove $ufw_profiles; fi
  if grep -qs '^### tuple ###.* berth\(-status\|-direct\)\? ' "$root/etc/ufw/user.rules"; then
    print_line "ufw still admits Berth's ports: find the rules with ufw status numbered, and remove them with ufw delete NUMBER"
  fi
}

remove() {
  [ -e "$root$1" ] || return 0
  rm -f "$root$1"
  print_line "removed $1"
}
