/** A writable virtiofs or 9p share is part of a guest's state. It is identified as a disk is, but never copied. */
import { type HostId, versionHost } from "@berth/claims";
import { parseXml, writtenShares, type XmlElement } from "@berth/domain-xml";
import { type FoundDisk, fingerprintOf, isFound, isSameDisk } from "./disks.ts";
import type { DiskPorts } from "./ports.ts";
import type { RecordedShare } from "./record-extension.ts";
import type { StateRecord } from "./state-record.ts";
import type { Task } from "./task.ts";

type Ports = Pick<DiskPorts, "inspectDisks">;

export interface ShareObstacle {
  readonly why: string;
  readonly source: string;
  readonly isUnknown: boolean;
  readonly isShare: true;
}

/** @param isSameRun whether the guest has kept its directories open since `held` was recorded */
export function* describeShares(
  ports: Ports,
  running: XmlElement,
  held: StateRecord | undefined,
  isSameRun: boolean,
): Task<readonly RecordedShare[]> {
  return (yield* inspectShares(ports, running)).map(({ path, here }) => {
    const earlier = recordedAt(held, path);
    if (!isFound(here)) return earlier ?? { path, shared: here.shared, ids: [] };
    // The guest does not write to the local directory that appears when its file system is unmounted.
    if (isSameRun && earlier?.shared && !here.shared && !isSameDisk(earlier, here)) return earlier;
    return { path, ...fingerprintOf(here), ...(here.mount !== undefined && { mount: here.mount }) };
  });
}

/** Names a share of the definition `xml` that is not, on this host, the directory that the guest last wrote to. */
export function* shareObstacle(
  ports: Ports & { readonly self: HostId },
  record: StateRecord,
  xml = record.xml,
): Task<ShareObstacle | undefined> {
  const parse = xml.includes("<filesystem") ? parseXml(xml) : undefined;
  if (parse?.ok !== true) return undefined;
  for (const { path, here } of yield* inspectShares(ports, parse.root)) {
    const [recorded, subject] = [recordedAt(record, path), `its shared directory ${path}`];
    if (here.status.is === "unknown")
      return { why: `${subject} cannot be checked: ${here.status.why}`, source: path, isUnknown: true, isShare: true };
    if (hasFiles(recorded, here, record.host === versionHost(ports.self))) continue;
    const what = isFound(here) ? "is not the one that it last wrote to" : "is missing";
    const where = recorded?.shared ? `on storage that ${record.host} has` : `on ${record.host}`;
    return { why: `${subject} ${what}; the data is ${where}`, source: path, isUnknown: false, isShare: true };
  }
  return undefined;
}

function hasFiles(recorded: RecordedShare | undefined, here: FoundDisk, isLastHost: boolean): boolean {
  // On the last host, policy may be about to name the directory's new path. Otherwise libvirt refuses the start.
  if (!isFound(here)) return isLastHost;
  if (recorded === undefined || recorded.ids.length === 0) return here.shared || (isLastHost && !recorded?.shared);
  // A new directory on the same file system of the last host is one that an operator has restored.
  return isSameDisk(recorded, here) || (isLastHost && recorded.mount === here.mount && recorded.shared === here.shared);
}

function* inspectShares(ports: Ports, definition: XmlElement): Task<{ path: string; here: FoundDisk }[]> {
  const sources = writtenShares(definition).map(({ source }) => source);
  const found = sources.length === 0 ? [] : yield* ports.inspectDisks(sources);
  return sources.map(({ place }, index) => ({ path: place, here: found[index] as FoundDisk }));
}

function recordedAt(record: StateRecord | undefined, path: string): RecordedShare | undefined {
  return record?.extension?.shares?.find((share) => share.path === path);
}
