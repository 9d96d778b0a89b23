#!/bin/sh
# Usage: watchdog.sh choose|start|install|prepare
# choose  selects softdog and free hardware, unless `watchdog` is configured. `berth fleet init` and `join` run it.
# start   links those devices, or else softdog alone. The dead-man's unit runs it before each start.
# install also accepts IPMI and hardware without softdog, and configures the choice. The option --watchdog runs it.
# prepare links the devices that install has chosen. A drop-in of the dead-man's unit runs it.
set -eu
umask 022
seconds=5 softdog_seconds=3 class=/sys/class/watchdog ipmi=/sys/module/ipmi_watchdog softdog_identity='Software Watchdog'
bad_options='its module has the option soft_noboot or soft_reboot_cmd'
config=/etc/berth/conf.d/watchdog.yaml record=/etc/berth/watchdog/device
# The unit runs a copy of this script, so that the links are also made after a downgrade.
copy=/etc/berth/watchdog/watchdog.sh
# Device numbers depend on the order in which drivers load. The dead-man therefore uses this link and those in
# $link.d, and reports the text of $link.problem.
link=/run/berth-watchdog/device
# This file exists once a release with a feeder has had a lease in this boot.
permit=/run/berth/watchdog-permit
is_default=no
# @until 0.7.0: the dead-man of release 0.5.0 feeds the device itself, and needs the time for its restart.
[ ! -d /usr/lib/berth/current ] || [ -e /usr/lib/berth/current/deploy/feed-watchdog.sh ] || softdog_seconds=$seconds

fail() { echo "$1" >&2 && exit 1; }
value_of() { read -r value 2> /dev/null < "$1" && echo "$value" || echo unknown; }
write_file() { mkdir -p "${1%/*}" && cat > "$1.new" && sync "$1.new" && mv "$1.new" "$1"; }

# setting KEY: prints the value that the configuration files give a top-level key.
setting() {
  for file in /etc/berth/config.yaml /etc/berth/conf.d/*.yaml; do
    [ ! -e "$file" ] || sed -n "s/^[\"']\{0,1\}$1[\"']\{0,1\} *: *[\"']\{0,1\}\([^\"'#[:space:]]*\).*/\1/p" "$file"
  done | tail -n 1
}

configured_device() { echo "${BERTH_WATCHDOG:-$(setting watchdog)}"; }

# Functions take a device by its name in /dev. IPMI's driver has no entry in $class and only the name `watchdog`,
# which otherwise is an alias of watchdog0.
has_ipmi() { [ -e $ipmi ] && [ -e /sys/class/misc/watchdog ] && [ ! -e $class/watchdog0 ]; }

devices() {
  if has_ipmi; then echo watchdog; fi
  for path in "$class"/*; do [ ! -e "$path" ] || echo "${path##*/}"; done
}

# attribute DEVICE NAME
attribute() {
  if [ "$1" != watchdog ] || ! has_ipmi; then value_of "$class/$1/$2" && return; fi
  case $2 in
    identity) echo IPMI ;;
    # The driver shows only whether the device is open. A closed one may still be armed.
    state) [ "$(value_of $ipmi/refcnt)" = 0 ] && echo closed || echo active ;;
    nowayout) [ "$(value_of $ipmi/parameters/nowayout)" = N ] && echo 0 || echo 1 ;;
    *) value_of "$ipmi/parameters/$2" ;;
  esac
}

# Sysfs does not name the module of every device. Such a driver is left to udev, unless it is listed here.
modules_of() {
  case $(attribute "$1" identity) in
    IPMI) echo ipmi_si ipmi_watchdog ;;
    i6300ESB*) echo i6300esb ;;
    *) readlink "$class/$1/device/driver/module" | sed 's|.*/||' ;;
  esac
}

is_linked() {
  # shellcheck disable=SC3013 # dash and BusyBox have -ef.
  [ $link -ef "/dev/$1" ] || [ -e "$link.d/$1" ]
}

is_foreign() {
  [ "$(attribute "$1" state)" = active ] && ! is_linked "$1"
}

# reset_ms IDENTITY: the longest time from a feed to the reset. The dead-man has the same table, with the reasons, in
# watchdog-reset-time.ts.
reset_ms() {
  case $1 in
    iTCO_wdt | wdat_wdt | 'SBSA Generic Watchdog') echo $((seconds * 2000)) ;;
    'i6300ESB timer') echo $((seconds * 1024)) ;;
    *) echo $((seconds * 1000)) ;;
  esac
}

expires_twice() { [ "$(reset_ms "$(attribute "$1" identity)")" -ge $((seconds * 2000)) ]; }

is_softdog() { [ "$(attribute "$1" identity)" = "$softdog_identity" ]; }

# soft_noboot makes softdog ignore its expiry, and soft_reboot_cmd lets the host run for up to another minute. Sysfs
# shows neither. The module logs both when it loads; once the log has lost those lines, its configuration must do.
softdog_has_bad_options() {
  options=$(dmesg 2> /dev/null | grep -E 'softdog: .*soft_(noboot|reboot_cmd)=' | tail -n 2)
  [ -n "$options" ] || options=$(modprobe -c 2> /dev/null | grep '^options softdog ') || true
  echo "$options" | grep -qE 'soft[_-]noboot=[^0]|soft[_-]reboot[_-]cmd=[^<]'
}

# set_timeout DEVICE SECONDS
set_timeout() {
  [ "$(attribute "$1" timeout)" != "$2" ] || return 0
  if [ "$1" = watchdog ]; then
    echo "$2" > $ipmi/parameters/timeout || return 1
  # wdctl opens the device, which would arm one with nowayout for good.
  elif [ "$(attribute "$1" nowayout)" = 0 ]; then
    wdctl --settimeout "$2" "/dev/$1" > /dev/null 2>&1 || true
  fi
  [ "$(attribute "$1" timeout)" = "$2" ]
}

# Makes a device ready for the dead-man, or fails with the reason in $why.
set_up() {
  why="another program feeds it, such as systemd with RuntimeWatchdogSec"
  ! is_foreign "$1" || return 1
  if [ $is_default = yes ]; then
    why="only the option --watchdog selects IPMI"
    [ "$1" != watchdog ] || return 1
    why="its module has nowayout"
    [ "$(attribute "$1" nowayout)" = 0 ] || return 1
  elif [ "$1" = watchdog ]; then
    why="its module has action=none or a pretimeout"
    [ "$(attribute "$1" action)" != none ] && [ "$(attribute "$1" pretimeout)" = 0 ] || return 1
  fi
  if is_softdog "$1"; then wanted=$softdog_seconds; else wanted=$seconds; fi
  why="its timeout of $(attribute "$1" timeout) s cannot be set to $wanted s"
  set_timeout "$1" "$wanted" && return 0
  # A softdog that Berth has open keeps the timeout of another release until the next boot.
  is_softdog "$1" && is_linked "$1" && [ "$(attribute "$1" timeout)" -le $seconds ]
}

# find_device IDENTITY: sets $found to a device that is ready, or fails with the reason in $why.
find_device() {
  why="its driver provides no device"
  for found in $(devices); do
    if [ "$(attribute "$found" identity)" = "$1" ] && set_up "$found"; then return 0; fi
  done
  return 1
}

load_softdog() { [ -e /sys/module/softdog ] || modprobe softdog soft_margin=$softdog_seconds soft_noboot=0 nowayout=0 || true; }

find_softdog() {
  load_softdog
  find_device "$softdog_identity" || return 1
  softdog_has_bad_options || return 0
  # The options change only with a new load, which fails while Berth has the device open.
  if disarm "$found" && rmmod softdog 2> /dev/null; then load_softdog; fi
  why=$bad_options
  ! softdog_has_bad_options && find_device "$softdog_identity"
}

# Sets $hardware to the best device, or to nothing.
choose_hardware() {
  hardware=
  for device in $(devices); do
    name=$(attribute "$device" identity)
    [ "$name" != "$softdog_identity" ] || continue
    if set_up "$device"; then
      hardware=$device
      expires_twice "$device" || return 0
    else echo "The watchdog device $name is not chosen, because $why."; fi
  done
}

# Sets $main, without which the host is unguarded, and $second. Softdog accompanies $hardware, because the real
# delay of hardware depends on the board. IPMI stays alone: feeding it waits for the controller, so softdog would reset
# the host whenever the controller restarts.
assign_roles() {
  main=$hardware second=
  if [ "$hardware" != watchdog ] && find_softdog; then
    main=$found second=$hardware
    if [ -n "$hardware" ] && [ "$(attribute "$hardware" nowayout)" != 0 ] && ! expires_twice "$hardware"; then
      main=$hardware second=$found
    fi
  elif [ $is_default = yes ]; then main=''; fi
  # link_devices must be able to disarm the second device.
  if [ -n "$second" ] && [ "$(attribute "$second" nowayout)" != 0 ]; then second='' why="its module has nowayout"; fi
}

link_additional() { ln -sf "/dev/$1" "$link.d/$1"; }

disarm() {
  [ -c "/dev/$1" ] && [ "$(attribute "$1" state)" != inactive ] || return 0
  [ "$(attribute "$1" nowayout)" = 0 ] && printf V 2> /dev/null > "/dev/$1"
}

# A dead-man that stops while guests run leaves its devices armed, and one that the next dead-man does not feed would
# reset the host. So every device but $main is disarmed, or else stays linked. That includes $second, because releases
# up to 0.4.0 feed only $link.
link_devices() {
  if previous=$(readlink $link); then link_additional "${previous##*/}"; fi
  if [ -n "$main" ]; then ln -sf "/dev/$main" $link; else rm -f $link; fi
  for path in "$link".d/*; do
    if [ "${path##*/}" = "$main" ] || disarm "${path##*/}"; then rm -f "$path"; fi
  done
  [ -z "$second" ] || link_additional "$second"
}

# Links the devices that Berth has armed under an earlier configuration, and sets $pid to the dead-man's or to 0.
link_devices_in_use() {
  feeder=$(systemctl show -P MainPID berth-watchdog.service) || true
  pid=$(systemctl show -P MainPID berth-dead-man.service) || true
  pid=${pid:-0}
  for path in /dev/watchdog*; do
    device=${path##*/}
    if [ "$device" = watchdog ] && [ -e $class/watchdog0 ]; then device=watchdog0; fi
    for descriptor in /proc/"$pid"/fd/* /proc/"${feeder:-0}"/fd/*; do
      # shellcheck disable=SC3013 # dash and BusyBox have -ef.
      if [ "$descriptor" -ef "$path" ]; then link_additional "$device"; fi
    done
    if [ "$pid" = 0 ] && grep -qsxF "watchdog: $path" $config; then link_additional "$device"; fi
  done
}

print_choice() {
  for device in $main $second; do
    name=$(attribute "$device" identity)
    if is_softdog "$device"; then late=$(attribute "$device" timeout); else
      late=$(reset_ms "$name" | sed -E 's/...$/.&/; s/\.?0*$//')
    fi
    echo "The watchdog device $name resets this host within $late s of its last feed."
  done
  [ "$main" = watchdog ] || is_softdog "$main" || is_softdog "$second" ||
    echo "warning: failovers from this host are slower, because softdog cannot be used: $why."
}

record_hardware() {
  identity=${hardware:+$(attribute "$hardware" identity)}
  printf 'version=1\nidentity=%s\nmodules=%s\n' "$identity" "$(modules_of "$hardware")" | write_file $record
}

# The default writes no configuration and no drop-in, so release 0.5.0 finds the host as it would have left it.
choose_default() {
  is_default=yes problem=''
  mkdir -p $link.d
  choose_hardware
  assign_roles
  [ -n "$main" ] || hardware='' problem="softdog cannot be used, because $why"
  record_hardware
  link_devices
  report_problem $link 2> /dev/null
}

install_devices() {
  mkdir -p $link.d
  link_devices_in_use
  choose_hardware
  assign_roles
  [ -n "$main" ] ||
    fail "no hardware is suitable, and softdog cannot be used, because $why. Check \`modprobe softdog\`; if Berth feeds softdog, drain this host first"
  record_hardware
  write_file $copy < "$0"
  printf '[Service]\nExecStartPre=-+/bin/sh %s prepare\n' $copy |
    write_file /etc/systemd/system/berth-dead-man.service.d/watchdog.conf
  systemctl daemon-reload
  rm -f $link.problem
  link_devices
  # This step comes last, because it puts the choice into effect.
  echo "watchdog: $link" | write_file $config
  print_choice
  [ "$pid" = 0 ] || echo "This takes effect after \`systemctl restart berth-dead-man\`. Guests keep running."
}

# At boot the dead-man can start before udev has loaded the driver. A restart must not wait, because guests may be
# running and a device may be armed.
wait_for_hardware() {
  [ ! -e $link.problem ] || return 1
  for device in $(devices); do
    if is_linked "$device" && [ "$(attribute "$device" state)" != inactive ]; then return 1; fi
  done
  for module in $(sed -n 's/^modules=//p' $record); do modprobe -b "$module" || true; done
  for _ in $(seq 20); do
    if find_device "$identity"; then return 0; fi
    sleep 0.5
  done
  return 1
}

# Sets $problem if the device is a softdog that would not reset the host in time.
check_softdog() {
  if is_softdog "$1" && softdog_has_bad_options; then
    problem="softdog does not reset the host in time, because $bad_options"
  fi
}

# report_problem PATH: leaves $problem for the dead-man that feeds PATH.
report_problem() {
  if [ -n "$problem" ]; then echo "$problem" > "$1.problem" && echo "$problem" >&2; else rm -f "$1.problem"; fi
}

prepare_recorded() {
  mkdir -p $link.d
  hardware='' problem=''
  identity=$(sed -n 's/^identity=//p' $record 2> /dev/null) || true
  # An upgraded host has no record, and gets softdog alone.
  if ! grep -qsx version=1 $record && { [ -e $record ] || [ $is_default = no ]; }; then
    problem="the record of the chosen watchdog device, $record, cannot be read"
  elif [ -n "$identity" ]; then
    if find_device "$identity" || wait_for_hardware; then hardware=$found; else
      problem="the chosen watchdog device $identity cannot be used, because $why"
    fi
  fi
  assign_roles
  link_devices
  for device in $(devices); do
    if is_linked "$device"; then check_softdog "$device"; fi
  done
  [ -n "$main" ] || problem="${problem:+$problem; }softdog cannot be used, because $why"
  report_problem $link
}

# A host that release 0.4.0 has set up keeps its device and timeout until `install` runs again.
prepare_first_device() {
  softdog_seconds=$seconds
  [ -e $class/watchdog0 ] || modprobe softdog soft_margin=$seconds || fail "the host has no watchdog device, and softdog cannot be loaded"
  problem=
  check_softdog watchdog0
  report_problem /dev/watchdog0
  [ "$(attribute watchdog0 timeout)" = $seconds ] || set_up watchdog0 || fail "/dev/watchdog0 cannot be used, because $why"
}

# A restart of the dead-man leaves the devices as they are while the feeder has them armed.
is_guarding() {
  [ -e $permit ] && linked=$(readlink $link) && [ "$(attribute "${linked##*/}" state)" = active ]
}

# @until 0.7.0: the dead-man of release 0.5.0 leaves its devices armed, and a slow or failed upgrade would reset the host.
disarm_after_upgrade() {
  [ ! -e $permit ] || return 0
  for path in "$1" "$1".d/*; do
    device=$(readlink -f "$path") || continue
    if [ "$device" = /dev/watchdog ] && [ -e $class/watchdog0 ]; then device=watchdog0; fi
    case ${device##*/} in watchdog | watchdog[0-9]*) disarm "${device##*/}" || true ;; esac
  done
}

runs_guests() { ! grep -qsE '"hypervisor": *false' /var/lib/berth/fleet.json; }

# A container's device would reset the container's host.
is_container() { systemd-detect-virt --quiet --container; }

case ${1:-} in
  choose)
    if is_container; then echo "A container can have no watchdog device of the kernel."; exit 0; fi
    [ -n "$(configured_device)" ] || [ -p $link ] || choose_default
    ;;
  start)
    # A named pipe in the link's place is a simulated device.
    if is_container || [ -p $link ] || is_guarding; then exit 0; fi
    case $(configured_device) in
      '') if runs_guests; then is_default=yes && prepare_recorded; fi ;;
      /*) disarm_after_upgrade "$(configured_device)" ;;
    esac
    ;;
  install)
    ! is_container || fail "this host is a container"
    install_devices
    ;;
  prepare)
    if is_container || is_guarding; then exit 0; fi
    case $(configured_device) in
      "$link") prepare_recorded ;;
      /*) prepare_first_device ;;
    esac
    ;;
  -h | --help) sed -n '2,6s/^# //p' "$0" ;;
  *) fail "Usage: watchdog.sh choose|start|install|prepare" ;;
esac
