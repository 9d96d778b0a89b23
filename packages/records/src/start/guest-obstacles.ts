/** The checks that a start and its forecast have in common, apart from those of the images. */
import { type GuestId, type SwitchBarrier, switchBarrierSuffix } from "@berth/claims";
import { meaningOf, meantRecord } from "../identity/promise-meaning.ts";
import type { StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { disksOf } from "../written-disks.ts";
import type { StartCheckPorts } from "./check-ports.ts";
import { type DiskMoves, diskMoves } from "./disk-moves.ts";
import { identityObstacle } from "./identity-check.ts";
import { metadataObstacle } from "./metadata-check.ts";
import { isInForce, switchObstacle } from "./switch-check.ts";
import type { Waivers } from "./waivers.ts";

/** Applies even if the guest's data is disposable, because the disk is another guest's. */
export function unclearIdentity(
  ports: StartCheckPorts,
  waivers: Waivers,
  guest: GuestId,
  isForecast: boolean,
): string | undefined {
  if (waivers.acceptanceOf(guest) !== undefined || meantRecord(ports, guest) !== undefined) return undefined;
  const meaning = meaningOf(ports, guest);
  // Without a record, only the guest's own data is at stake.
  return meaning.is === "known" && ports.isDisposable(guest) ? undefined : identityObstacle(guest, meaning, isForecast);
}

/** Applies even if the guest's data is disposable, because other guests may share the metadata. */
export function staleMetadata(
  ports: StartCheckPorts,
  waivers: Waivers,
  guest: GuestId,
  xml?: string,
): string | undefined {
  if (waivers.acceptanceOf(guest) !== undefined) return undefined;
  const record = meantRecord(ports, guest);
  const definition = xml ?? (record === undefined ? ports.statedXml(guest) : undefined);
  return metadataObstacle(ports, record, [
    ...(record?.disks ?? []),
    ...(definition?.includes("<disk") ? disksOf(definition) : []),
  ]);
}

export function* unrecordedSwitch(
  { self, barriers, guest }: StartCheckPorts,
  record: StateRecord,
  xml: string,
): Task<string | undefined> {
  const found: SwitchBarrier[] = [];
  for (const [image, barrier] of barriers === undefined ? [] : yield* barriers.read(record)) {
    if (barrier === undefined) return `${image}${switchBarrierSuffix} cannot be read`;
    if (isInForce(barrier, record)) found.push(barrier);
    // Any other host could remove the barrier that the owner is just writing.
    else if (barriers !== undefined && guest(record.guest)?.owned === true) yield* barriers.remove(image);
  }
  return switchObstacle(self, record, found, disksOf(xml));
}

/** Returns why a guest that no record tells of is not a new one. */
export function* stateElsewhere(
  ports: StartCheckPorts,
  guests: readonly GuestId[],
): Task<ReadonlyMap<GuestId, string>> {
  const unknown = guests.filter((guest) => meaningOf(ports, guest).is === "new");
  return unknown.length === 0 ? new Map() : yield* ports.localStates.obstacles(unknown);
}

export function movesOf(ports: StartCheckPorts, { guest, policy }: StateRecord, xml: string): DiskMoves | undefined {
  return diskMoves(xml, policy?.stated, ports.statedXml(guest));
}
