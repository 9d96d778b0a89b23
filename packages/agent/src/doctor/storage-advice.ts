import { existsSync } from "node:fs";
import { guestDisks, parseXml } from "@berth/domain-xml";
import { definitionsPath } from "@berth/fleet/store/definitions-path";
import { type CheckContext, effectiveDefinition } from "@berth/host-policy/effective-definition";
import type { GuestPromise } from "@berth/model";
import { adviseOn, type ClassifiedDisk, classifyDisk, isOnScsiUnits, type StorageHost } from "@berth/storage";
import { listed } from "../status/findings/finding.ts";
import { StateRecordStore } from "../storage/records/state-record-store.ts";
import { type CheckResult, warning } from "./host-check.ts";

/** Disks examined concurrently. The limit is low because each Ceph tool uses 60 MB of memory. */
const concurrency = 4;

interface AdviceOptions {
  readonly scsiReservations?: boolean;
  readonly recordedXml?: (guest: string) => string | undefined;
}

const failsOnNewPath =
  "its writes fail on a new SCSI path until Berth has registered that: set error_policy='stop' on its disks";

/** Guests with the same advice share one result. */
export async function storageAdvice(
  guests: readonly GuestPromise[],
  disks: CheckContext,
  host: StorageHost,
  { scsiReservations = false, recordedXml }: AdviceOptions = {},
): Promise<readonly CheckResult[]> {
  const uses = guests
    .filter(({ hostHolds }) => hostHolds)
    .flatMap((guest) => {
      // The record also has manually attached disks, and the error policy in effect.
      const parse = parseXml(recordedXml?.(guest.name) ?? "");
      const recorded = parse.ok ? guestDisks(parse.root) : [];
      const all = new Map([...effectiveDefinition(guest, disks).disks, ...recorded].map((disk) => [disk.place, disk]));
      return [...all.values()]
        .filter(({ exclusive }) => exclusive)
        .map((disk) => ({
          name: guest.name,
          disk: classifyDisk(disk, disks),
          reportsErrors: recorded.includes(disk) && disk.stopsOnError !== true,
        }));
    });
  const unprotected = uses.flatMap(
    ({
      name,
      disk: {
        location: { device },
      },
      reportsErrors,
    }) =>
      scsiReservations && reportsErrors && device !== undefined && isOnScsiUnits(device)
        ? { name, text: failsOnNewPath }
        : [],
  );
  const advice: { name: string; text: string }[][] = [];
  const waiting = uses.entries();
  const work = async () => {
    for (const [index, { name, disk }] of waiting)
      advice[index] = (await adviseOn(disk, host)).map((text) => ({ name, text }));
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  return [...Map.groupBy([...advice.flat(), ...sharedReplicas(uses), ...unprotected], ({ text }) => text)].flatMap(
    ([text, group]) =>
      warning(
        `${listed([...new Set(group.map(({ name }) => name))], 8)}: ${text}`,
        "correct this before the next failover",
      ),
  );
}

/** All volumes of a replicated store change their role together. */
export function sharedReplicas(uses: readonly { readonly name: string; readonly disk: ClassifiedDisk }[]) {
  const byStore = Map.groupBy(
    uses,
    ({ disk: { backend, location } }) => backend.replication && backend.store?.(location),
  );
  return [...byStore].flatMap(([store, group]) => {
    if (store === undefined || new Set(group.map(({ name }) => name)).size < 2) return [];
    const text = `they share ${store}, so they cannot run on different hosts or migrate: give each guest its own`;
    return group.map(({ name }) => ({ name, text }));
  });
}

/** Only root can read the records. */
export function recordedDefinitions(stateDir: string): (guest: string) => string | undefined {
  const records =
    process.getuid?.() === 0 && existsSync(definitionsPath(stateDir)) ? new StateRecordStore({ stateDir }) : undefined;
  return (guest) => records?.get(guest)?.xml;
}
