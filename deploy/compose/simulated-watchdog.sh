#!/bin/bash
# Usage: simulated-watchdog.sh PIPE COMMAND...
# Stands in for softdog in a container. Like a kernel's device, the named pipe is armed by the first write and disarmed
# by the letter V. The command, which must end the container, runs when an armed pipe gets no write for 3 s.
set -eu
case ${1:-} in "" | -h | --help) exec sed -n '2,4s/^# //p' "$0" ;; esac
exec 3<> "$1"
shift
while read -rN 1 -u 3 byte; do
  # The second read keeps a stall of this process from ending the container.
  while [ "$byte" != V ]; do read -t 2.9 -rN 1 -u 3 byte || read -t 0.02 -rN 1 -u 3 byte || exec "$@"; done
done
