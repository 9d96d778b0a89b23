import { type GuestDisk, guestDisks, parseXml } from "@berth/domain-xml";
import type { GuestPromise } from "@berth/model";
import { classifyDisk, type DiskHost, type FencedDisk } from "@berth/storage";
import type { CheckContext } from "./effective-definition.ts";
import { promisedDefinition } from "./promised-definition.ts";

export function fencedDisk(disk: GuestDisk, host: CheckContext): FencedDisk {
  return { ...(host.index?.classify(disk, host) ?? classifyDisk(disk, host)), isBlock: disk.type === "block" };
}

/** The guest's exclusive disks from the policy and from its state record, which includes manually attached disks. */
export function fencedDisks(
  promise: GuestPromise | undefined,
  recordedXml: string | undefined,
  host: DiskHost,
): readonly FencedDisk[] {
  const recorded = recordedXml === undefined ? undefined : parseXml(recordedXml);
  const disks = [
    ...(promise === undefined ? [] : promisedDefinition(promise).disks),
    ...(recorded?.ok === true ? guestDisks(recorded.root) : []),
  ];
  return disks.filter(({ exclusive }) => exclusive).map((disk) => fencedDisk(disk, host));
}
