# Read by set-up.sh: how Berth leaves a host, so that no guest is left there which another host may start too.

owned=$root/var/lib/berth/owned-guests
owns_guests() { [ -s "$owned" ] && ! grep -q '\[\]$' "$owned"; }
is_in_fleet() { [ -e "$root/var/lib/berth/fleet.json" ]; }

# Said before anything happens: a package manager asks no questions.
tell_what_stays() {
  say "Removing Berth. Configuration and policy (/etc/berth) are kept, as is this host's fleet state (/var/lib/berth)."
  say "A purge (dpkg -P berth) deletes both, including this host's key and vote."
  if is_in_fleet; then
    say "This host still belongs to a fleet. To remove it permanently, run on the host with the fleet key: berth fleet remove $(uname -n)"
  fi
  if [ -e "$root/var/lib/berth/fleet.key" ]; then
    say "This host has the fleet key, without which no host can join or leave: back up /var/lib/berth/fleet.key before a purge."
  fi
}

# Where Berth was taken away by force before, nothing is left to refuse.
refuse_owner() {
  [ -L "$root$current" ] && owns_guests || return 0
  [ "${1:-}" = --force ] && return 0
  fail "this host still owns guests: $(sed 's/.*\[\(.*\)\].*/\1/' "$owned")
  berth drain --wait          moves them to other hosts
  berth fleet leave           on the fleet's last host: leaves them running
  $current/deploy/set-up.sh uninstall --force    powers them off here; they fail over to other hosts"
  exit 1
}

# living_guests URI: guests that this host owns and that live there, one a line
living_guests() {
  virsh -q -c "$1" list --name 2> /dev/null | while IFS= read -r guest; do
    if [ -n "$guest" ] && grep -qF "\"$guest\"" "$owned"; then say "$guest"; fi
  done
}

# switch_off_at URI [OPTION]: once, with virsh's option for it. What still lives afterwards is in $left too.
switch_off_at() {
  while IFS= read -r guest; do
    [ -n "$guest" ] || continue
    left="$left $guest"
    say "powering off $guest"
    virsh -q -c "$1" destroy ${2:-} -- "$guest" < /dev/null || true
  done << GUESTS
$(living_guests "$1")
GUESTS
}

# Others start them once the lease is over. Until none lives here the dead-man has to stay, which would pause them.
switch_off() {
  owns_guests || return 0
  for _ in $(seq 60); do
    left=
    switch_off_at qemu:///system --graceful
    # The others know no such option.
    switch_off_at xen:///system
    switch_off_at lxc:///system
    [ -n "$left" ] || return 0
    sleep 1
  done
  fail "could not power off ${left# }, so the dead-man keeps running: stop each with virsh destroy, then uninstall again"
  exit 1
}

# `berth agent --with-dead-man` starts one that outlives the agent. Beside the unit's own both would act on the same guests.
end_other_dead_man() {
  unit_pid=$(systemctl show -P MainPID berth-dead-man.service)
  # Where two live, each writes its sign over the other's.
  for _ in 1 2 3 4 5; do
    pid=$(sed -n 's/.*"pid":\([0-9]*\).*/\1/p' /run/berth/dead-man-heartbeat 2> /dev/null || true)
    if [ -n "$pid" ] && [ "$pid" != "$unit_pid" ] && grep -qs dead-man "/proc/$pid/cmdline"; then
      say "stopping a dead-man that was started outside systemd (pid $pid)"
      kill "$pid"
    fi
    sleep 0.1
  done
}

uninstall_all() {
  link_node
  refuse_owner "${1:-}"
  tell_what_stays
  if live; then
    # Without another host in the fleet there is none that could start them too.
    if owns_guests && "$current/packages/cli/bin/berth.js" fleet leave --operator set-up 2> /dev/null; then
      say "this was the last host of its fleet: its guests keep running"
    fi
    # No agent follows, so this one takes no long lease for a restart.
    [ ! -d /run/berth ] || touch /run/berth/final-stop
    systemctl -q disable --now berth-agent.path berth-agent.service 2> /dev/null || true
    switch_off
    systemctl -q disable --now berth-dead-man.service 2> /dev/null || true
    end_other_dead_man
  fi
  for unit in $units; do
    rm -f "$root"/etc/systemd/system/*.wants/"$unit"
    remove "/etc/systemd/system/$unit"
  done
  if live; then systemctl daemon-reload; fi
  rm -rf "$root$releases"/*-???????? "$root$current" "$root$releases/previous"
  for driver in $drivers; do
    for path in "/etc/libvirt/hooks/$driver.d/50-berth" "/etc/libvirt/hooks/$driver"; do
      if is_ours "$path"; then remove "$path"; fi
    done
  done
  for path in $command_path $man_page_path $needrestart_path; do
    if is_ours "$path"; then remove "$path"; fi
  done
  remove_firewall_definitions
}

# firewalld refuses a configuration that names an unknown service, and would lock everyone out at its next start.
remove_firewall_definitions() {
  for service in berth berth-direct berth-status; do
    path=$firewalld_services/$service.xml
    [ -e "$root$path" ] && is_ours $path || continue
    if grep -Erqs --include='*.xml' "(<service +name|<include +service)=.$service[\"']" "$root/etc/firewalld"; then
      say "kept $path, which firewalld still uses: run firewall-cmd --permanent --remove-service=$service, then delete the file"
    else remove $path; fi
  done
  if is_ours $ufw_profiles; then remove $ufw_profiles; fi
  if grep -qs '^### tuple ###.* berth\(-status\|-direct\)\? ' "$root/etc/ufw/user.rules"; then
    say "ufw still admits Berth's ports: find the rules with ufw status numbered, and remove them with ufw delete NUMBER"
  fi
}

remove() {
  [ -e "$root$1" ] || return 0
  rm -f "$root$1"
  say "removed $1"
}
