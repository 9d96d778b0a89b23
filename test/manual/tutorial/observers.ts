/** Observers that run on a host independently of Berth. They are systemd units, so they stop with the host. */
import type { Span } from "../../support/fleet/run-record.ts";
import type { SystemdHost } from "../../support/systemd-host.ts";

const eventLog = "/run/qemu-events.log";
const accessLog = "/run/disk-access.log";

/**
 * Records QEMU's events until libvirtd restarts. QEMU timestamps the events itself and all hosts share one clock, so
 * machine load does not distort them. A guest that is already running counts as resumed at time 0.
 */
export function recordQemuEvents(host: SystemdHost): void {
  host.must(`virsh list --state-running --name | sed -n "s/..*/event RESUME at 0 for domain '&'/p" > ${eventLog}`);
  host.must(`systemd-run --unit qemu-events -p StandardOutput=append:${eventLog} \
    stdbuf -oL virsh qemu-monitor-event --loop`);
}

/** A span without a recorded end extends to infinity. */
export function executionSpans(host: SystemdHost, hostName: string, guest: string): readonly Span[] {
  // Fail if the recorder has exited, because it could have missed a second copy.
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
 * Records the first time that QEMU's user loses access to the disk. A local file system checks permissions only on
 * open, but an NFS server checks them on every request. Run this on the storage server, because a host that cleans up
 * after a guest briefly sees the file as read-only.
 */
export function recordDiskAccess(host: SystemdHost, user: string, disk: string): void {
  const loop = `while [ -r ${disk} -a -w ${disk} ]; do sleep 0.02; done; date; ls -l ${disk}`;
  host.must(`systemd-run --unit disk-access --uid ${user} -p StandardOutput=append:${accessLog} sh -c '${loop}'`);
}

/** Stops recording. Returns when access was lost and who owned the file then, or "" if it never was. */
export function lostDiskAccess(host: SystemdHost): string {
  return host.must(
    `if systemctl -q is-active disk-access; then systemctl stop disk-access; else echo lost; fi; cat ${accessLog}`,
  );
}
