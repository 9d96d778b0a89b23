#!/bin/bash
# Usage: feed-watchdog.sh RUN_DIR [DEAD_MAN_UNIT]
# Holds the watchdog devices that the dead-man has named, and feeds them while this host has a lease or has stopped its
# guests (docs/internals/protocol.md, step 27). Linux counts opening and closing a device as feeds, so this process
# outlives the restarts of the agent and the dead-man. Its loop uses only builtins, because a host short of memory may
# not fork.
set -u
case ${1:-} in "" | -h | --help) exec sed -n '2,5s/^# //p' "$0" ;; esac
run=$1 unit=${2:-}

exec {lock}> "$run/watchdog-lock" || exit 0
# The unit waits for a feeder that a dead-man outside systemd has started.
if [ -n "$unit" ]; then flock "$lock" || exit 1; else flock -n "$lock" || exit 0; fi
exec {never}<> <(:)

# The agent trusts a report for 2 s, so a device stays armed for longer than that after the list has become empty.
linger_ms=3000
# A stopped dead-man is started this long before the lease ends, so that it pauses the guests before the reset.
start_ahead_ms=2000

boot='' dead_man=0 timeout_ms=0 named='' held='' problem='' state=idle
lease_end_ms=0 allowed_ms=0 has_guests=0 needed_ms=0 next_start_ms=0 starter=0 is_ending=0
devices=() descriptors=()

# Each file has one line, which begins with its version and the boot id (docs/internals/formats.md).
read_fields() {
  [ -e "$run/watchdog-$1" ] && read -r -a fields < "$run/watchdog-$1" &&
    [ "${fields[0]:-}" = 1 ] && [ "${fields[1]:-}" = "$boot" ]
}

# The lines after the first are the devices: 1 if one cannot be disarmed or else 0, a space, and the path.
read_devices() {
  [ -e "$run/watchdog-devices" ] && mapfile -t lines < "$run/watchdog-devices" || return 1
  # shellcheck disable=SC2206 # The fields are numbers and a boot id.
  fields=(${lines[0]:-})
  [ "${fields[0]:-}" = 1 ] || return 1
  boot=${fields[1]} dead_man=${fields[2]} timeout_ms=${fields[3]} devices=("${lines[@]:1}")
  named=${devices[*]}
}

# The clock is read last, so that no feed rests on a deadline that had passed by then.
read_facts() {
  covers_ms=-1 until_ms=0
  if read_fields verdict; then covers_ms=${fields[2]} until_ms=${fields[3]}; fi
  if read_fields permit; then lease_end_ms=${fields[2]} allowed_ms=${fields[3]} has_guests=${fields[4]}; fi
  if read_fields extension && ((fields[2] > lease_end_ms)); then lease_end_ms=${fields[2]}; fi
  # A host that has had no lease in this boot runs nothing that a claim covers.
  is_needed=0
  if ((lease_end_ms > 0)) && { ((has_guests)) || [ -e "$run/job-tools" ]; }; then is_needed=1; fi
  read -r uptime _ < /proc/uptime
  now_ms=$((10#${uptime/./} * 10))
  # These are `feedsForLease` and `feedsForVerdict` of packages/claims/src/rules/guard-rules.ts.
  is_leased=$((now_ms < lease_end_ms + (allowed_ms > timeout_ms ? allowed_ms - timeout_ms : 0)))
  is_stopped=$((lease_end_ms <= covers_ms && now_ms < until_ms))
}

# The first device determines the time of the reset, so only its failure counts.
feed() {
  [ "$held" = "$named" ] || disarm
  held=$named state=fed problem=''
  for index in "${!devices[@]}"; do
    # Opening for reading too keeps a named pipe without a reader from blocking.
    if [ -z "${descriptors[index]:-}" ] && [ -e "${devices[index]:2}" ] && exec {opened}<> "${devices[index]:2}"; then
      descriptors[index]=$opened
    fi
    if [ -z "${descriptors[index]:-}" ] || ! printf 1 >&"${descriptors[index]}"; then
      problem="$problem $index"
      ((index > 0)) || state=failed
    fi
  done 2> /dev/null
}

disarm() {
  for descriptor in "${descriptors[@]}"; do
    printf V >&"$descriptor"
    exec {descriptor}>&-
  done
  descriptors=()
}

can_be_disarmed() {
  for device in "${devices[@]}"; do [ "${device:0:1}" = 0 ] || return 1; done
}

# New devices are fed once and then disarmed, because an earlier process may have left them armed.
rest() {
  if [ "$held" != "$named" ] || [ "$state" = failed ] || ((now_ms < needed_ms + linger_ms)) || ! can_be_disarmed; then
    feed
  else disarm; fi
  [ "$state" = failed ] || state=idle
}

# systemd starts no unit during a shutdown. A dead-man that finds no guest gives its verdict when it is stopped.
run_dead_man() {
  # A device is released only when its last descriptor is closed.
  for descriptor in "$lock" "${descriptors[@]}"; do exec {descriptor}>&-; done
  : > "$run/watchdog-needs-dead-man"
  systemctl start "$unit" || ((!is_ending)) || timeout 5 "${0%/*}/../packages/cli/bin/berth.js" dead-man
  rm -f "$run/watchdog-needs-dead-man"
}

start_dead_man() {
  ((now_ms >= next_start_ms && (is_ending || now_ms > lease_end_ms - start_ahead_ms))) || return 0
  [ ! -e "/proc/$dead_man" ] && [ ! -e "/proc/$starter" ] || return 0
  next_start_ms=$((now_ms + 1000))
  echo "starting $unit, because guests may still run and the host would otherwise be reset"
  run_dead_man &
  starter=$!
}

# The script is gone after a removal, and after a return to a release that feeds the devices itself.
should_end() {
  ((is_ending)) || [ ! -e "$0" ] || { [ -z "$unit" ] && ((!is_needed)) && [ ! -e "/proc/$dead_man" ]; }
}

trap 'is_ending=1' TERM INT
while :; do
  # A simulated host loses its run directory with its power.
  # shellcheck disable=SC2015 # The exit follows either failure.
  read_devices && [ "/dev/fd/$lock" -ef "$run/watchdog-lock" ] || [ -n "$unit" ] || exit 0
  read_facts
  if ((!is_needed)); then rest; else
    needed_ms=$now_ms
    if ((is_leased || is_stopped)); then feed; else state=stopped; fi
    if [ -n "$unit" ] && ((!is_stopped && ${#devices[@]} > 0)); then start_dead_man; fi
  fi
  # A signal disarms nothing while guests may run. A release without this script has claims that promise no reset.
  if should_end && { ((!is_needed || is_stopped || ${#devices[@]} == 0)) || { [ ! -e "$0" ] && ((is_leased)); }; }; then
    disarm
    [ -e "$0" ] || rm -f "$run"/watchdog-{permit,extension,verdict,devices}
    rm -f "$run/watchdog-state"
    [ -n "$unit" ] && [ -e "$0" ] && exit 75
    exit 0
  fi
  # A line of constant length replaces the last one without a rename.
  printf '%-127s\n' "1 $boot $now_ms $timeout_ms $state$problem" 1<> "$run/watchdog-state"
  if ((${#devices[@]} == 0)); then pause=0.5; elif [ "$state" = idle ]; then pause=0.1; else pause=0.25; fi
  read -r -t $pause -u "$never" _
done
