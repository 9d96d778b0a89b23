#!/bin/sh
# Usage: watchdog.sh install|prepare
# install gives the dead-man the host's watchdog device, or softdog if there is none. `berth fleet init --watchdog` runs it.
# prepare loads the driver and sets its timeout. It runs before each start of the dead-man.
set -eu
seconds=5 device=/dev/watchdog0 attributes=/sys/class/watchdog/watchdog0
fail() { echo "$1" >&2 && exit 1; }
attribute() { cat "$attributes/$1" 2> /dev/null || echo unknown; }

prepare() {
  # A container's device would reset the container's host.
  ! systemd-detect-virt --quiet --container || fail "this host is a container"
  [ -e $attributes ] || modprobe softdog soft_margin=$seconds || fail "the host has no watchdog device, and softdog cannot be loaded"
  [ "$(attribute timeout)" != $seconds ] || return 0
  # Setting the timeout opens the device, which would disarm an active one, and arm one with nowayout for good.
  [ "$(attribute state) $(attribute nowayout)" = "inactive 0" ] && wdctl --settimeout $seconds $device > /dev/null || true
  [ "$(attribute timeout)" = $seconds ] ||
    fail "$(attribute identity) has a timeout of $(attribute timeout) s instead of $seconds; set it in the options of its module"
}

case ${1:-} in
  prepare) prepare ;;
  install)
    [ "$(attribute state)" != active ] || fail "another program feeds $device, such as systemd with RuntimeWatchdogSec"
    prepare
    mkdir -p /etc/berth/conf.d /etc/systemd/system/berth-dead-man.service.d
    printf '[Service]\nExecStartPre=-+%s prepare\n' "$0" > /etc/systemd/system/berth-dead-man.service.d/watchdog.conf
    echo "watchdog: $device" > /etc/berth/conf.d/watchdog.yaml
    chmod 644 /etc/berth/conf.d/watchdog.yaml
    systemctl daemon-reload
    echo "The watchdog device ($(attribute identity)) resets this host $seconds s after its dead-man has stopped."
    ;;
  -h | --help) sed -n '2,4s/^# //p' "$0" ;;
  *) fail "Usage: watchdog.sh install|prepare" ;;
esac
