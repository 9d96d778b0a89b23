import type { StateRecord } from "@berth/records/state-record";

export function recordText({ guest, epoch, serial, disks: [disk], replicas = [] }: StateRecord): string {
  const texts = replicas.map(
    ({ only, stale, isUnverified }) =>
      `, current: ${only ?? (stale === undefined ? "both" : `not ${stale}`)}${isUnverified ? "?" : ""}`,
  );
  return `records ${guest}${disk === undefined ? "" : ` on ${disk.source.place}`} as ${epoch}.${serial}${texts.join("")}`;
}
