#!/bin/sh
# The first process of the emulated machine. It runs each line of the console, and prints its exit status.
/bin/busybox --install -s /bin
export PATH=/bin
for mount in devtmpfs:/dev proc:/proc sysfs:/sys; do mount -t "${mount%:*}" none "${mount#*:}"; done
stty -echo -onlcr

configured() { cut -d ' ' -f 2 /etc/berth/conf.d/watchdog.yaml 2> /dev/null || echo /run/berth-watchdog/device; }
linked() { for path in "$(configured)" "$(configured)".d/*; do [ ! -e "$path" ] || realpath "$path"; done; }
identities() { for path in $(linked); do cat "/sys/class/watchdog/${path##*/}/identity" 2> /dev/null || echo "$path"; done; }
before_start() { $(grep ExecStartPre /etc/systemd/system/berth-dead-man.service.d/watchdog.conf | cut -d + -f 2); }

# start_feeder DEVICE: stands in for Berth, or for another program.
start_feeder() {
  exec 3> "$1"
  (while printf 1 >&3; do sleep 0.5 3>&-; done) &
  feeder=$!
  exec 3>&-
}

# Leaves the device armed, as a dead-man of release 0.5.0 does while guests run.
stop_feeder() { kill $feeder; wait $feeder; rm -f /run/dead-man.pid; }

# hang DEVICE...: feeds each device once, and prints the uptime until the reset.
hang() {
  steps=$(seq 3000)
  for path; do printf 1 > "$path"; done
  for _ in $steps; do read -r uptime _ < /proc/uptime; echo "$uptime;"; sleep 0.01; done
}

echo "[exit 0]"
while read -r line; do
  eval "$line" < /dev/null
  echo "[exit $?]"
done
