#!/bin/sh
# Usage: watchdog.sh install|prepare
# install chooses the watchdog devices that reset this host in time. `berth fleet init --watchdog` runs it.
# prepare finds the chosen devices and sets their timeout. It runs before each start of the dead-man.
set -eu
umask 022
seconds=5 class=/sys/class/watchdog ipmi=/sys/module/ipmi_watchdog softdog_identity='Software Watchdog'
bad_options='its module has the option soft_noboot or soft_reboot_cmd'
config=/etc/berth/conf.d/watchdog.yaml record=/etc/berth/watchdog/device
# The unit runs a copy of this script, so that the links are also made after a downgrade.
copy=/etc/berth/watchdog/watchdog.sh
# Device numbers depend on the order in which drivers load. The dead-man therefore feeds this link and those in
# $link.d, and reports the text of $link.problem.
link=/run/berth-watchdog/device

fail() { echo "$1" >&2 && exit 1; }
value_of() { read -r value 2> /dev/null < "$1" && echo "$value" || echo unknown; }
write_file() { mkdir -p "${1%/*}" && cat > "$1.new" && sync "$1.new" && mv "$1.new" "$1"; }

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

is_punctual() { [ -n "$1" ] && [ "$(reset_ms "$(attribute "$1" identity)")" = $((seconds * 1000)) ]; }

# soft_noboot makes softdog ignore its expiry, and soft_reboot_cmd lets the host run for up to another minute. Sysfs
# shows neither. The module logs both when it loads; once the log has lost those lines, its configuration must do.
softdog_has_bad_options() {
  options=$(dmesg 2> /dev/null | grep -E 'softdog: .*soft_(noboot|reboot_cmd)=' | tail -n 2)
  [ -n "$options" ] || options=$(modprobe -c 2> /dev/null | grep '^options softdog ') || true
  echo "$options" | grep -qE 'soft[_-]noboot=[^0]|soft[_-]reboot[_-]cmd=[^<]'
}

set_timeout() {
  [ "$(attribute "$1" timeout)" != $seconds ] || return 0
  if [ "$1" = watchdog ]; then
    echo $seconds > $ipmi/parameters/timeout || return 1
  # wdctl opens the device, which would arm one with nowayout for good.
  elif [ "$(attribute "$1" nowayout)" = 0 ]; then
    wdctl --settimeout $seconds "/dev/$1" > /dev/null 2>&1 || true
  fi
  [ "$(attribute "$1" timeout)" = $seconds ]
}

# Makes a device ready for the dead-man, or fails with the reason in $why.
set_up() {
  why="another program feeds it, such as systemd with RuntimeWatchdogSec"
  ! is_foreign "$1" || return 1
  if [ "$1" = watchdog ]; then
    why="its module has action=none or a pretimeout"
    [ "$(attribute "$1" action)" != none ] && [ "$(attribute "$1" pretimeout)" = 0 ] || return 1
  fi
  why="its timeout of $(attribute "$1" timeout) s cannot be set to $seconds s"
  set_timeout "$1"
}

# find_device IDENTITY: sets $found to a device that is ready, or fails with the reason in $why.
find_device() {
  why="its driver provides no device"
  for found in $(devices); do
    if [ "$(attribute "$found" identity)" = "$1" ] && set_up "$found"; then return 0; fi
  done
  return 1
}

load_softdog() { [ -e /sys/module/softdog ] || modprobe softdog soft_margin=$seconds soft_noboot=0 || true; }

find_softdog() {
  load_softdog
  find_device "$softdog_identity" || return 1
  softdog_has_bad_options || return 0
  # The options change only with a new load, which fails while the dead-man has the device open.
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

# Sets $main, which determines the time of the reset, and $second. Softdog accompanies $hardware, because the real
# delay of hardware depends on the board. IPMI stays alone: feeding it waits for the controller, so softdog would reset
# the host whenever the controller restarts.
assign_roles() {
  main=$hardware second=
  if [ "$hardware" != watchdog ] && find_softdog; then
    if [ -z "$hardware" ] || expires_twice "$hardware"; then main=$found second=$hardware; else second=$found; fi
  fi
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

# Links the devices that the dead-man has armed under an earlier configuration, and sets $pid to its process or to 0.
link_devices_in_use() {
  pid=$(systemctl show -P MainPID berth-dead-man.service) || true
  pid=${pid:-0}
  for path in /dev/watchdog*; do
    device=${path##*/}
    if [ "$device" = watchdog ] && [ -e $class/watchdog0 ]; then device=watchdog0; fi
    for descriptor in /proc/"$pid"/fd/*; do
      # shellcheck disable=SC3013 # dash and BusyBox have -ef.
      if [ "$descriptor" -ef "$path" ]; then link_additional "$device"; fi
    done
    if [ "$pid" = 0 ] && grep -qsxF "watchdog: $path" $config; then link_additional "$device"; fi
  done
}

print_choice() {
  name=$(attribute "$main" identity)
  if ! is_punctual "$main" && ! is_punctual "$second"; then
    late=$(reset_ms "$name" | sed -E 's/...$/.&/; s/\.?0*$//')
    echo "warning: the watchdog device ($name) can take $late s to reset this host, which only the profile wan allows."
    echo "Softdog cannot be used, because $why. Correct that, and run $0 install."
    return
  fi
  if expires_twice "$hardware"; then
    echo "Berth uses softdog, because $identity can take twice its timeout to reset the host."
  fi
  echo "The watchdog device ($name) resets this host $seconds s after its dead-man has stopped."
  [ -z "$second" ] || echo "The dead-man also feeds $(attribute "$second" identity), in case that device fails."
}

install_devices() {
  mkdir -p $link.d
  link_devices_in_use
  choose_hardware
  assign_roles
  [ -n "$main" ] ||
    fail "no hardware is suitable, and softdog cannot be used, because $why. Check \`modprobe softdog\`; if the dead-man feeds softdog, drain this host and stop berth-dead-man first"
  identity=${hardware:+$(attribute "$hardware" identity)}
  printf 'version=1\nidentity=%s\nmodules=%s\n' "$identity" "$(modules_of "$hardware")" | write_file $record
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
  if [ "$(attribute "$1" identity)" = "$softdog_identity" ] && softdog_has_bad_options; then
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
  identity=$(sed -n 's/^identity=//p' $record) || true
  if ! grep -qsx version=1 $record; then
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
  report_problem $link
  [ -n "$main" ] || fail "softdog cannot be used, because $why"
}

# A host that release 0.4.0 has set up keeps its device and timeout until `install` runs again.
prepare_first_device() {
  [ -e $class/watchdog0 ] || modprobe softdog soft_margin=$seconds || fail "the host has no watchdog device, and softdog cannot be loaded"
  problem=
  check_softdog watchdog0
  report_problem /dev/watchdog0
  [ "$(attribute watchdog0 timeout)" = $seconds ] || set_up watchdog0 || fail "/dev/watchdog0 cannot be used, because $why"
}

# A container's device would reset the container's host.
refuse_container() { ! systemd-detect-virt --quiet --container || fail "this host is a container"; }

case ${1:-} in
  prepare)
    refuse_container
    if cat /etc/berth/config.yaml /etc/berth/conf.d/*.yaml 2> /dev/null | grep -q "^watchdog:.*$link"; then
      prepare_recorded
    else prepare_first_device; fi
    ;;
  install)
    refuse_container
    install_devices
    ;;
  -h | --help) sed -n '2,4s/^# //p' "$0" ;;
  *) fail "Usage: watchdog.sh install|prepare" ;;
esac
