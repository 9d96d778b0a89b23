/**
 * Restarts a crashed libvirtd, as its systemd unit would. libvirt 9.0 can crash when the QEMU of an outgoing migration
 * is killed. Such a crash is not accepted as the cause of an outage.
 */
import { existsSync, readFileSync } from "node:fs";
import type { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";

const checkMs = 500;

/** Starts supervising once `faults` has resolved, because some faults stop libvirtd on purpose. */
export function superviseLibvirtds(fleet: Fleet, faults: Promise<unknown>, note: (text: string) => void) {
  let isStopped = false;
  const supervising = faults.then(async () => {
    for (; !isStopped; await fleet.pass(checkMs)) {
      for (const host of fleet.hosts.filter(hasCrashed)) {
        note(`the libvirtd of ${host.name} has crashed and is started again`);
        await host.libvirtd.startDaemon();
      }
    }
  });
  // `stop` reports the error.
  supervising.catch(() => {});
  return {
    stop(): Promise<void> {
      isStopped = true;
      return supervising;
    },
  };
}

/** Detects a crash by a stale pid file, which a clean exit would have removed. */
function hasCrashed(host: FleetHost): boolean {
  if (!host.isUp) return false;
  const pidFile = host.libvirtd.outsidePath("/run/libvirtd.pid");
  return existsSync(pidFile) && !existsSync(host.libvirtd.outsidePath(`/proc/${readFileSync(pidFile, "utf8").trim()}`));
}
