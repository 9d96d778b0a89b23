/** Checks a disk against the running domains of this host, whether or not policy promises them. */

import type { Hypervisor } from "@berth/drivers/hypervisor";
import { isActive } from "@berth/model";
import { definedDisks } from "@berth/records/disk-users";
import { mapInSlices } from "@berth/runtime/process/time-slices";
import { classifyDisk, type DiskHost, type DiskSource } from "@berth/storage";

/** Returns a test for the sources that lead to a disk: those that are written alike, and those with its identity. */
export function matchesDisk(disk: DiskSource, host: DiskHost): (source: DiskSource) => boolean {
  const { identity } = classifyDisk(disk, host);
  const textOf = ({ protocol, servers, place }: DiskSource) => [protocol, servers[0], place].join(" ");
  return (source) =>
    textOf(source) === textOf(disk) || (identity !== undefined && classifyDisk(source, host).identity === identity);
}

export interface LocalUse {
  /** The guest itself has the disk already. */
  readonly isOwn: boolean;
  readonly obstacle: string | undefined;
}

/** @throws AgentError if the hypervisor does not respond */
export async function localUse(
  hypervisor: Hypervisor,
  guest: string,
  isDisk: (source: DiskSource) => boolean,
): Promise<LocalUse> {
  const { domains } = await hypervisor.observe({ skipMonitor: true });
  const names = domains.flatMap(({ name, state }) => (isActive(state) ? name : []));
  const { texts, refused } = await hypervisor.domainXml(names, "active", { fresh: new Set(names) });
  const found = await mapInSlices([...texts], ([name, xml]) =>
    definedDisks(xml).some((disk) => disk.exclusive && isDisk(disk)) ? [name] : [],
  );
  const [writer] = found.flat();
  const [unread] = refused.keys();
  if (found.flat().includes(guest)) return { isOwn: true, obstacle: undefined };
  const obstacle =
    writer === undefined
      ? unread && `${unread} on the same host may use the disk, because its definition cannot be read`
      : `${writer} on the same host has not released the disk, and may still write to it`;
  return { isOwn: false, obstacle };
}
