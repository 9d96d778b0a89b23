import { existsSync } from "node:fs";
import { type CheckContext, effectiveDefinition } from "@berth/host-policy/effective-definition";
import { fencedDisk } from "@berth/host-policy/fenced-disks";
import { guestRule } from "@berth/host-policy/promised-guests";
import { lateWriteStoppers } from "@berth/host-policy/write-protection";
import { type GuestPromise, isManagedType } from "@berth/model";
import { classifyDisk, FenceCoverage } from "@berth/storage";
import { listed } from "../status/findings/finding.ts";
import { type CheckedHost, type CheckResult, ok, warning } from "./host-check.ts";

export function protectionOf(
  guests: readonly GuestPromise[],
  { agent, isMember, memberName }: CheckedHost,
  host: CheckContext,
): readonly CheckResult[] {
  const coverage = new FenceCoverage(agent.fencing, memberName, host);
  const meansOf = (guest: GuestPromise) => {
    const disks = effectiveDefinition(guest, host).disks.flatMap((disk) =>
      disk.exclusive ? fencedDisk(disk, host) : [],
    );
    const stoppers = (disks.length > 0 ? disks : [undefined]).map((disk) => lateWriteStoppers(disk, agent, coverage));
    const forAll = stoppers.reduce((all, some) => all.filter((each) => some.includes(each)));
    return ["a quorum lease", "the dead-man", ...forAll];
  };
  const alike = Map.groupBy(guests, (guest) => {
    if (isManagedType(guest.type)) return "runs outside the fleet; one host at a time manages it";
    const { mode, onIsolated } = guestRule(guest, agent).rule;
    if (mode === "gossip") return "mode=gossip, so it can run on both sides of a partition";
    return onIsolated.kind === "run"
      ? "on_isolated=run, so it keeps running when its host is partitioned"
      : `protected against split brain by ${listed(meansOf(guest))}`;
  });
  return [...alike].flatMap(([how, group]) => ok(`${namesOf(group)}: ${isMember ? "" : "in a fleet "}${how}`));
}

/** Remote storage is not accessed, because it may hang. */
export function storageOf(guests: readonly GuestPromise[], host: CheckContext): readonly CheckResult[] {
  const disks = guests
    .filter(({ hostHolds }) => hostHolds)
    .flatMap((guest) => effectiveDefinition(guest, host).disks.map((disk) => ({ disk, guest, name: guest.name })))
    .filter(({ disk }) => disk.exclusive)
    .map((use) => ({ ...use, ...classifyDisk(use.disk, host) }));
  return [...Map.groupBy(disks, ({ location, backend }) => location.file?.mount ?? backend).values()].flatMap(
    (group) => {
      const [first] = group;
      if (first === undefined) return [];
      const { backend, location, disk } = first;
      const mount = location.file?.mount;
      const where = mount === undefined ? `${backend.name} storage` : `${mount.point} (${mount.type})`;
      const what = `${namesOf(group)}: ${where}`;
      if (mount?.localLocks !== undefined) {
        const text = `${what} is mounted with ${mount.localLocks}: other hosts do not see QEMU's disk locks`;
        return warning(text, `mount ${mount.point} without ${mount.localLocks}`);
      }
      if (backend.name === "unknown")
        return warning(
          `${namesOf(group)}: the storage type of ${disk.place} is unknown, so it is treated as shared`,
          "if it is missing or unreadable, start its pool, attach it or correct the path",
        );
      if (backend.shared)
        return ok(
          `${what} is shared, and its locks ${backend.locksReachPeers ? "keep" : "may not keep"} a second writer out`,
        );
      // A guest without env_spec gets its disk at its first start, and only on the host where that happens.
      const missing = group.find(
        ({ guest, location: { file } }) =>
          guest.resources.spec !== undefined && file !== undefined && !existsSync(file.local),
      );
      if (missing !== undefined)
        return warning(`${missing.name}: ${missing.disk.place} does not exist`, "mount its storage");
      const roaming = group.filter(({ guest }) => guest.hostClass === "any" || guest.hostClass.includes("|"));
      if (roaming.length === 0) return ok(`${what} is local to this host`);
      return warning(
        `${namesOf(roaming)}: ${where} is local to this host, so no other host has their disks`,
        "move them to shared storage, or name this host in `environment_host`",
      );
    },
  );
}

function namesOf(guests: readonly { readonly name: string }[]): string {
  return listed([...new Set(guests.map(({ name }) => name))], 8);
}
