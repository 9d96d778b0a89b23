import type { SystemdHost } from "../../support/systemd-host.ts";

/** Lists the files and services of conversions on a host. */
export function conversionTraces(host: SystemdHost): string {
  return host.run(`ls -A /var/lib/berth/imports 2> /dev/null
    find /tmp /var/tmp -maxdepth 1 | grep -E 'guestfs|v2v|berth-imports'
    systemctl list-units --all --plain --no-legend 'berth-imports-*'
    grep -ls '/var/lib/berth/[i]mports/' /proc/[0-9]*/cmdline`).output;
}

/** Lists the volumes and promises of a guest. */
export function guestTraces(host: SystemdHost, guest: string): string {
  return host.run(`find /srv/guests -name '*${guest}*'; berth get guests 2>&1 | grep -w ${guest}`).output;
}
