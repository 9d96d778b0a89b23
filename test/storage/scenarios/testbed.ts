/** What the scenarios need of a fleet on some storage. The guest may run on `h1` and `h2`; `h3` only votes. */
import type { Profile } from "@berth/claims";
import type { Host, WritingGuest } from "./writing-guest.ts";

export interface Testbed extends AsyncDisposable {
  readonly guest: WritingGuest;
  readonly profile: Profile;
  /** The `berth` command on the test machine. */
  readonly command: string;
  socketOf(host: Host): string;
  /** Returns the moment of the cut, by `performance.now()`. */
  powerCut(host: Host): Promise<number>;
  powerOn(host: Host): Promise<void>;
  /** From the other two members. A storage server stays reachable; a replica on the other host does not. */
  isolate(host: Host): Promise<void>;
  /** Only the path to the storage, or to the other replica. */
  cutStorage(host: Host): Promise<void>;
  heal(): Promise<void>;
  /** At least the sectors that were written, as the storage has them. `owner` runs the guest. */
  readDisk(owner: Host): Promise<Buffer>;
  /** Whether the storage is ready for the next fault, such as replicas that are in sync. */
  isStorageWhole(): Promise<boolean>;
  /** By title. */
  logs(): Readonly<Record<string, string>>;
}

export interface Storage {
  /** For `--storage` and for test names. */
  readonly name: string;
  /** What becomes of a guest whose host loses only its path to the storage. Absent where there is no path to lose. */
  readonly onPathLoss?: "moves" | "waits" | "continues";
  start(): Promise<Testbed>;
}

/** Seconds after which a guest leaves a host that has lost its storage. */
export const storageFailoverAfter = 5;

export const commonConfig: readonly string[] = [`storage_failover_after: ${storageFailoverAfter}`];
