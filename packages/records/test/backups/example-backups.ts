import type { Backup, Catalog, GuestIdentity } from "../../src/backups/catalog.ts";

export const hourMs = 3_600_000;
/** Day 1 is 1 January 2027. */
export const timeOf = (day: number) => Date.UTC(2027, 0, day, 2);
export const nameOf = (day: number) => `${new Date(timeOf(day)).toISOString().replace(/[-:]|\.\d+/g, "")}-00000000`;
export const disk = { target: "vda", bytes: 1, place: "/srv/db.qcow2", shared: true, ids: ["inode 1"] };
export const db: GuestIdentity = { id: "u.db", uuid: "u" };
export const [verified, damaged] = [
  { check: { version: 1, atMs: 0 } },
  { check: { version: 1, atMs: 0, problem: "rot" } },
] as const;

export function backup(day: number, parentDay?: number, more: Partial<Backup> = {}): Backup {
  const place = { name: nameOf(day), serial: day, createdMs: timeOf(day), parent: parentDay && nameOf(parentDay) };
  const guest = { guest: "db", uuid: "u", series: "first", host: "h1", record: { epoch: 3, serial: 5 } };
  return { version: 1, ...guest, ...place, owner: db.id, disks: [disk], files: {}, leftOut: [], ...more } as Backup;
}

export const chain = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, index) => backup(first + index, index ? first + index - 1 : undefined));
export const catalogOf = (backups: readonly Backup[], more: Partial<Catalog> = {}): Catalog => ({
  backups,
  unreadable: [],
  unfinished: [],
  ...more,
});
