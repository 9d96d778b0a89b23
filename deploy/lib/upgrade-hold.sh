# Sourced by set-up.sh. Agents up to release 0.2.0+500fbbe take no long lease when they stop, so the upgrade sets a hold
# for the duration of the restart.

hold_seconds=120

run_berth() { release=$1; shift; "$releases/$release/packages/cli/bin/berth.js" "$@" < /dev/null; }

# status_field NAME: prints the field's first value in $status.
status_field() { printf '%s\n' "$status" | sed -n "s/^ *\"$1\": \"\{0,1\}\([^\",]*\).*/\1/p" | head -n 1; }

# seconds_held RELEASE: prints the remaining time of the hold on $subject, or nothing if there is no hold.
seconds_held() {
  run_berth "$1" hold -o json 2> /dev/null |
    awk -v name="\"$subject\"," '/"subject":/ { found = $2 == name } found && /"remaining_seconds":/ { print int($2); exit }'
}

# take_hold RELEASE SECONDS
take_hold() { run_berth "$1" hold "$subject" --for "$2s" --timeout 20s --operator set-up ${without:+--without "$without"} 2>&1; }

# hold_for_restart RELEASE: RELEASE is the running release. An operator's existing hold is left unchanged.
hold_for_restart() {
  is_held=no
  without=
  [ -n "$1" ] && systemctl -q is-active berth-agent.service || return 0
  # Only a release that takes its own long lease knows this file.
  ! grep -qs final-stop "$releases/$1/deploy/host-shutdown.sh" || return 0
  status=$(run_berth "$1" status -o json 2> /dev/null) || true
  subject=host/$(status_field host)
  # The other hosts may need this one's vote.
  if [ "$(status_field voters_total)" = 1 ] || [ "$(status_field hypervisor_host)" = false ]; then subject=fleet; fi
  [ -z "$(seconds_held "$1")" ] || return 0
  if ! output=$(take_hold "$1" $hold_seconds); then
    without=$(printf '%s\n' "$output" | sed -n 's/.*--without \([^ ]*\) \(goes on\|proceeds\).*/\1/p')
    [ -z "$without" ] || subject=fleet
    [ -z "$without" ] || [ -z "$(seconds_held "$1")" ] || return 0
    if [ -z "$without" ] || ! output=$(take_hold "$1" $hold_seconds); then
      print_line "could not set a hold, so guests may pause if the restart is slow: $output"
      return 0
    fi
  fi
  is_held=yes
  print_line "holding $subject during the restart"
}

end_restart_hold() {
  [ $is_held = yes ] || return 0
  for _ in $(seq 10); do
    # A longer hold was set by an operator.
    remaining=$(seconds_held current)
    [ -n "$remaining" ] && [ "$remaining" -le $hold_seconds ] || return 0
    # A hold is granted only once the new agent reaches the other hosts. Ending it sooner could cost the lease.
    if take_hold current 30 > /dev/null && run_berth current hold "$subject" --end --operator set-up; then return 0; fi
    sleep 1
  done
  print_line "could not end the hold on $subject: it expires within $hold_seconds s"
}
