/**
 * Nothing keeps a guest from starting while its move switches the definition to the copy. It then runs on the old disk,
 * and its next start would use a copy without those writes. So the definition names the run that the copy is based on,
 * until the job has seen that the guest stayed off.
 */
import { leftDisks, parseXml, type WrittenDisk } from "@berth/domain-xml";
import type { StateRecord } from "../state-record.ts";
import { disksOf } from "../written-disks.ts";

type Run = Pick<StateRecord, "epoch" | "disks" | "extension">;

function includes(disks: readonly WrittenDisk[], place: string): boolean {
  return disks.some(({ source, backing }) => source.place === place || backing.includes(place));
}

/** Whether the record shows that the guest's last run had this image. */
export function hasRunOn({ disks, extension }: Run, place: string): boolean {
  return includes(disks, place) && extension?.unopened?.includes(place) !== true;
}

/** Returns an objection if `xml` has a copy that may lack the writes of the guest's last run. */
export function outdatedCopy(record: Run, xml: string): string | undefined {
  // The readiness check asks for every guest, and hardly any has this attribute.
  const parse = xml.includes("copy-epoch=") ? parseXml(xml) : undefined;
  if (parse?.ok !== true) return undefined;
  for (const { target, source, copy } of leftDisks(parse.root)) {
    if (copy === undefined || record.epoch <= copy.epoch) continue;
    if (includes(disksOf(xml), copy.place) && !hasRunOn(record, copy.place))
      return `it was started during the move of its disk ${target}, so the copy ${copy.place} may lack its last writes to ${source}; to return to that disk, stop the guest and name it with \`virsh edit\``;
  }
  return undefined;
}
