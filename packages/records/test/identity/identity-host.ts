/** A host with a real record store, and a policy that is given as a table. */
import type { GuestView } from "@berth/claims";
import { displacedBy } from "../../src/identity/displaced-guests.ts";
import { extended, type RecordExtension } from "../../src/record-extension.ts";
import type { StateRecord, StoredRecord } from "../../src/state-record.ts";
import { disksOf } from "../../src/written-disks.ts";
import { disk, record } from "../start/fixtures.ts";
import { definition } from "../start/starting-host.ts";
import { storeOf } from "./fixed-ports.ts";

export interface Promised {
  readonly state?: "running" | "down" | "removed";
  readonly id?: string;
  readonly uuid?: string;
  readonly disks?: readonly string[];
  readonly builtFile?: string;
}

export interface HostFacts {
  readonly self?: string;
  readonly records?: readonly StoredRecord[];
  readonly setAside?: readonly StoredRecord[];
  /** Undefined until a policy is in force. */
  readonly policy?: Readonly<Record<string, Promised>> | undefined;
  /** The UUID of each domain. */
  readonly domains?: Readonly<Record<string, string>>;
  readonly views?: Readonly<Record<string, Partial<GuestView>>>;
}

/** Returns h1's record of a guest with the id `UUID.suffix`, whose disk is `/UUID`. The suffix 0 is a derived one. */
export function guest(name: string, id: string, extension: RecordExtension = {}, change: Partial<StoredRecord> = {}) {
  const [uuid = "", suffix] = id.split(".");
  const xml = `<domain><name>${name}</name><uuid>${uuid}</uuid></domain>`;
  const base = record({ guest: name, uuid, xml, disks: [disk(`/${uuid}`)], applied: true, ...change });
  return extended(base, { ...(suffix !== "0" && { id }), ...extension });
}

export const on = (...places: readonly string[]) => ({ disks: places.map((place) => disk(place)) });
/** The policy in force of a record, which names these disks. Without any, Berth has built the disk. */
export const stating = (...places: readonly string[]) => ({ policy: { stated: definition(...places) } });

/** Returns the last record, after each has replaced the one before. */
export function succession(...records: readonly StoredRecord[]): StoredRecord {
  return records.reduce((last, next) =>
    extended(
      { ...next, epoch: Math.max(next.epoch, last.epoch + 1) },
      { displaced: displacedBy(next, last, next.host) },
    ),
  );
}

export function identityHost({ self = "h1", records = [], setAside, policy, domains = {}, views = {} }: HostFacts) {
  const promisedUuid = (name: string) => policy?.[name]?.uuid ?? policy?.[name]?.id?.split(".")[0];
  return {
    self,
    records: storeOf(records, setAside),
    guest: (name: string) => views[name] as GuestView | undefined,
    wantedState: (name: string) => policy && (policy[name] ? (policy[name].state ?? "running") : "removed"),
    promisedUuid,
    promisedId: (name: string) => policy?.[name]?.id,
    definedUuid: (name: string) => domains[name],
    guestsWithUuid: (uuid: string) =>
      Object.keys({ ...policy, ...domains }).filter((name) => (promisedUuid(name) ?? domains[name]) === uuid),
    promisedDisks(name: string, { policy: inForce }: StateRecord) {
      if (policy?.[name] === undefined) return undefined;
      const { disks: places = [], builtFile } = policy[name];
      const stated = inForce && disksOf(inForce.stated).map(({ source }) => source.place);
      const before = stated && { places: stated, isBuilt: stated.length === 0 };
      return { now: { places, builtFile }, before, planned: places };
    },
  };
}
