import { parseXml, type WrittenDisk, writtenDisks } from "@berth/domain-xml";

/** The disks that a definition writes to. Invalid XML has none. */
export function disksOf(xml: string): readonly WrittenDisk[] {
  const parse = parseXml(xml);
  return parse.ok ? writtenDisks(parse.root) : [];
}

/** The UUID in a definition that a hypervisor has returned. */
export function uuidIn(xml: string): string {
  return /<uuid>\s*([^<\s]+)/.exec(xml)?.[1] ?? "";
}
