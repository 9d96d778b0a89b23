/** Observers on a host that do not depend on Berth. They are systemd units, so they end with the host. */
import type { Span } from "../../support/fleet/run-record.ts";
import type { SystemdHost } from "../../support/systemd-host.ts";

const eventLog = "/run/qemu-events.log";
const accessLog = "/run/disk-access.log";

/**
 * Records QEMU's events until libvirtd restarts. QEMU stamps them itself, and all hosts share one clock, so a busy machine does not blur
 * them. A guest that already runs counts as resumed at time 0.
 */
export function recordQemuEvents(host: SystemdHost): void {
  host.must(`virsh list --state-running --name | sed -n "s/..*/event RESUME at 0 for domain '&'/p" > ${eventLog}`);
  host.must(`systemd-run --unit qemu-events -p StandardOutput=append:${eventLog} \
    stdbuf -oL virsh qemu-monitor-event --loop`);
}

/** When the guest's CPUs ran on this host. A span whose end was not seen lasts forever. */
export function executionSpans(host: SystemdHost, hostName: string, guest: string): readonly Span[] {
  // A recorder that has ended would miss a second copy.
  const log = host.must(`systemctl is-active qemu-events && cat ${eventLog}`);
  const spans: Span[] = [];
  for (const [, event, seconds, name] of log.matchAll(
    /^event (RESUME|STOP|SHUTDOWN) at ([\d.]+) for domain '(.*?)'/gm,
  )) {
    if (name !== guest) continue;
    const [atMs, last] = [Number(seconds) * 1000, spans.at(-1)];
    if (event === "RESUME") spans.push({ host: hostName, guest, fromMs: atMs, toMs: Infinity, ticks: 0, open: true });
    else if (last?.open) spans.splice(-1, 1, { ...last, toMs: atMs, open: false });
  }
  return spans;
}

/**
 * Records when the user of the guest's QEMU may not write the disk. A local file system checks that only when the file is opened, but
 * an NFS server checks it on every request. Run it on the storage server: a host that cleans up after a guest briefly sees the file read-only.
 */
export function recordDiskAccess(host: SystemdHost, user: string, disk: string): void {
  const loop = `while [ -r ${disk} -a -w ${disk} ]; do sleep 0.02; done; date; ls -l ${disk}`;
  host.must(`systemd-run --unit disk-access --uid ${user} -p StandardOutput=append:${accessLog} sh -c '${loop}'`);
}

/** Stops recording. @returns the time and the file's owner when access was lost; empty if it never was */
export function lostDiskAccess(host: SystemdHost): string {
  return host.must(
    `if systemctl -q is-active disk-access; then systemctl stop disk-access; else echo lost; fi; cat ${accessLog}`,
  );
}
