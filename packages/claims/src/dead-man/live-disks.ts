import type { LiveDisks } from "./switch-barriers.ts";

const entities: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/**
 * Reads a running guest's definition or status file, as libvirt prints them. A parser would take the dead-man too long,
 * because libvirt rewrites the files of all guests just when they must be paused.
 */
export function liveDisksIn(xml: string): LiveDisks {
  const disks = [...xml.slice(xml.lastIndexOf("<devices>")).matchAll(/<disk .*?<\/disk>/gs)].flatMap(([disk]) => {
    if (disk.includes("<readonly/>")) return [];
    const [own = "", job] = disk.split("<mirror ");
    const [target, place, mirror] = [attribute(disk, "target", "dev"), placeIn(own), job && placeIn(job)];
    return target === undefined || place === undefined ? [] : [{ target, place, ...(mirror && { mirror }) }];
  });
  const isSnapshotting = attribute(xml, "job", "async") === "snapshot";
  return { disks, isSnapshotting: isSnapshotting && attribute(xml, "domstatus", "state") !== "paused" };
}

function placeIn(xml: string): string | undefined {
  const of = (name: string) => attribute(xml, "source", name);
  return of("volume") === undefined ? (of("file") ?? of("dev") ?? of("name")) : `${of("pool")}/${of("volume")}`;
}

/** Reads an attribute of the first element of that name. */
function attribute(xml: string, element: string, name: string): string | undefined {
  const [tag = ""] = new RegExp(`<${element} [^>]*>`).exec(xml) ?? [];
  const value = new RegExp(` ${name}='([^']*)'`).exec(tag)?.[1];
  return value?.replace(/&(\w+);/g, (whole, entity: string) => entities[entity] ?? whole);
}
