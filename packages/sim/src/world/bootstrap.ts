import type { Configuration, Profile } from "@berth/claims";
import type { Disk } from "../host/disk.ts";
import type { Machine } from "../host/machine.ts";
import { type FleetSpec, nodeName } from "./fleet-spec.ts";

export function firstConfig(spec: FleetSpec, profile: Profile): Configuration {
  const voters = spec.voters.map((node) => {
    const host = nodeName(spec, node);
    return { voter: `${host}-disk1`, host };
  });
  return { number: 1, voters, profile };
}

/** Writes what `berth fleet init` writes: each initial voter's disk gets its voter id and is marked active. */
export function createVoters(config: Configuration, diskOf: (host: string) => Disk | undefined): void {
  for (const { voter, host } of config.voters) {
    const disk = diskOf(host);
    disk?.records.set("voter-disk", { kind: "voter-disk", value: { voter } });
    disk?.records.set("voter-active", { kind: "voter-active", value: { cfg: config.number } });
  }
}

/** Each further copy of a guest is a minute younger than the previous one. */
export function startPreexistingGuests(spec: FleetSpec, machineAt: (node: number) => Machine): void {
  for (const { name, runsAlreadyOn } of spec.guests) {
    for (const [index, node] of runsAlreadyOn.entries()) {
      const machine = machineAt(node);
      machine.hypervisor.addRunning(name, -60_000 * (runsAlreadyOn.length - index));
      machine.autostart.add(name);
    }
  }
}
