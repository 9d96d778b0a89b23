import { parseXml, type WrittenDisk, writtenDisks } from "@berth/domain-xml";
import type { StateRecord } from "./state-record.ts";

/** The disks that a definition writes to. Invalid XML has none. */
export function disksOf(xml: string): readonly WrittenDisk[] {
  const parse = parseXml(xml);
  return parse.ok ? writtenDisks(parse.root) : [];
}

/** The places of a disk's images, from the one that the guest writes down to the last backing image. */
export function chainOf({ source, backing }: Pick<WrittenDisk, "source" | "backing">): readonly string[] {
  return [source.place, ...backing];
}

/** The UUID in a definition that a hypervisor has returned. */
export function uuidIn(xml: string): string {
  return /<uuid>\s*([^<\s]+)/.exec(xml)?.[1] ?? "";
}

/** Whether the guest did not have the disk in its last run. Its home also records the disks that it was given since. */
export function isNewDisk(record: Pick<StateRecord, "disks" | "extension"> | undefined, place: string): boolean {
  const isRecorded = record?.disks.some(({ source }) => source.place === place) === true;
  return !isRecorded || record?.extension?.unopened?.includes(place) === true;
}
