import { disksByTarget, parseXml, plainOverlays } from "@berth/domain-xml";
import type { StateRecord } from "@berth/records/state-record";

const cache = new WeakMap<StateRecord, readonly string[]>();

/** Returns the unencrypted overlays above a guest's encrypted images, as the snapshots of release 0.3.0 made them. */
export function plainOverlaysOf(record: StateRecord | undefined): readonly string[] {
  if (record === undefined || record.extension?.off === "deleted") return [];
  const known = cache.get(record);
  if (known !== undefined) return known;
  const parse = record.xml.includes("<encryption") ? parseXml(record.xml) : undefined;
  const paths = parse?.ok === true ? [...disksByTarget(parse.root).values()].flatMap(plainOverlays) : [];
  cache.set(record, paths);
  return paths;
}
