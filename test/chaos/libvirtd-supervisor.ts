/**
 * Restarts a libvirtd that has crashed, as its unit would: 9.0 can crash when the QEMU of an outgoing migration is killed.
 * The crash excuses no outage.
 */
import { existsSync, readFileSync } from "node:fs";
import type { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";

const checkMs = 500;

/** Begins when `faults` are over, because they stop libvirtd on purpose. */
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

/** A daemon that ends in order removes its pid file. */
function hasCrashed(host: FleetHost): boolean {
  if (!host.isUp) return false;
  const pidFile = host.libvirtd.outsidePath("/run/libvirtd.pid");
  return existsSync(pidFile) && !existsSync(host.libvirtd.outsidePath(`/proc/${readFileSync(pidFile, "utf8").trim()}`));
}
