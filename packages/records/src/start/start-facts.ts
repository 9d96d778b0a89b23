/** Collects what this host has at the paths of state records, for the verdicts of `data-check.ts`. */
import { type GuestId, versionHost } from "@berth/claims";
import type { WrittenDisk } from "@berth/domain-xml";
import { type FoundDisk, sourceAt } from "../disks.ts";
import { isRewritten } from "../image-sizes.ts";
import type { BasePorts, DiskPorts } from "../ports.ts";
import type { StateRecord } from "../state-record.ts";
import { all, type Task } from "../task.ts";
import { disksOf } from "../written-disks.ts";
import { baseObstacles, withUnrecordedChains } from "./base-check.ts";
import type { StartFacts } from "./data-check.ts";
import { type ReceivedDisks, withReceivedDisks } from "./received-disks.ts";

export interface FactPorts
  extends Pick<BasePorts, "self">,
    Pick<DiskPorts, "inspectDisks" | "inspectFirmware" | "imageDigest" | "backingChain"> {
  receivedDisks(guest: GuestId): ReceivedDisks | undefined;
}

export type Subject = Pick<StartFacts, "record" | "moves">;

const definedDisks = new WeakMap<StateRecord, readonly WrittenDisk[]>();

export function receivedFor(ports: FactPorts, { guest, disks }: StateRecord): ReceivedDisks | undefined {
  return disks.some(({ shared }) => !shared) ? ports.receivedDisks(guest) : undefined;
}

export function* gatherFacts(ports: FactPorts, subjects: readonly Subject[]): Task<StartFacts[]> {
  if (subjects.every(({ record }) => record.disks.length + record.firmware.length === 0))
    return subjects.map(({ record }) => ({ record, starting: [], disks: [], firmware: [] }));
  const expected = subjects.map(({ record, moves }) => ({
    held: record,
    record: withReceivedDisks(record, receivedFor(ports, record)),
    moves,
  }));
  const sources = expected.flatMap(({ record, moves }) => [
    ...record.disks.map(({ source }) => moves?.sources.get(source.place) ?? source),
    ...(record.extension?.bases ?? []).map(({ path }) => sourceAt(path)),
  ]);
  const places = subjects.flatMap(({ record }) => record.firmware);
  const [[...disks], [...firmware]] = yield* all([ports.inspectDisks(sources), ports.inspectFirmware(places)]);
  const facts: StartFacts[] = [];
  for (const { held, record, moves } of expected) {
    const starting = definedDisks.get(record) ?? disksOf(record.xml);
    definedDisks.set(record, starting);
    // A record that only marks a replica before a start has this host's name, but describes another host's disks.
    const isOwn = record.host === versionHost(ports.self) && (record.applied || record.replicas === undefined);
    const { bases = [], sizes } = record.extension ?? {};
    const [tops, below] = [disks.splice(0, record.disks.length), disks.splice(0, bases.length)];
    const isRewrittenAt = (place: string, { stamp }: FoundDisk) =>
      sizes?.[place] !== undefined && stamp !== undefined && isRewritten(sizes[place], stamp);
    facts.push({
      record: held,
      expected: record.disks,
      starting: isOwn ? starting : yield* withUnrecordedChains(ports, record, starting),
      moves,
      isOwn,
      disks: tops,
      bases: yield* baseObstacles(ports, record, below, isOwn),
      hasRewrittenImage:
        record.disks.some(({ source }, index) => isRewrittenAt(source.place, tops[index] as FoundDisk)) ||
        bases.some(({ path }, index) => isRewrittenAt(path, below[index] as FoundDisk)),
      firmware: firmware.splice(0, record.firmware.length),
    });
  }
  return facts;
}
