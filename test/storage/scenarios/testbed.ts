/** A fleet on one kind of storage, as the scenarios see it. The guest may run on `h1` and `h2`; `h3` only votes. */

import type { Profile } from "@berth/claims";
import type { Fleet } from "../../support/fleet/fleet.ts";
import type { Host, WritingGuest } from "./writing-guest.ts";

export interface Testbed extends AsyncDisposable {
  readonly guest: WritingGuest;
  readonly profile: Profile;
  /** Present if each host also has a pinned guest. It writes if the storage has a disk for it. */
  readonly pinned?: "writes" | "idles";
  readonly command: string;
  socketOf(host: Host): string;
  /** Runs a script on the host, and returns its output. */
  sh(host: Host, script: string): Promise<string>;
  /** Returns the `performance.now()` time of the cut. */
  powerCut(host: Host): Promise<number>;
  powerOn(host: Host): Promise<void>;
  /** Partitions a host from the other members. A storage server stays reachable, but the peer's replica does not. */
  isolate(host: Host): Promise<void>;
  /** Cuts only the host's path to the storage, or to the other replica. */
  cutStorage(host: Host): Promise<void>;
  heal(): Promise<void>;
  /** Present if the hosts run natively. */
  readonly fleet?: Fleet;
  /** Reads at least the written sectors directly from the storage. `owner` is the host that runs the guest. */
  readDisk(owner: Host): Promise<Buffer>;
  /** Whether the storage is ready for the next fault, for example because its replicas are in sync. */
  isStorageWhole(): Promise<boolean>;
  /** Returns the daemons' logs, keyed by title. */
  logs(): Readonly<Record<string, string>>;
}

export interface Storage {
  /** Used by `--storage` and in test titles. */
  readonly name: string;
  /** What happens to a guest whose host loses only its storage path. Absent if the storage has no such path. */
  readonly onPathLoss?: "moves" | "waits" | "continues";
  start(options?: TestbedOptions): Promise<Testbed>;
}

export interface TestbedOptions {
  /** Gives each host a pinned guest. @default false */
  readonly hasPins?: boolean;
}

/** Seconds after which a guest fails over from a host that has lost its storage. */
export const storageFailoverAfter = 5;

export const commonConfig: readonly string[] = [`storage_failover_after: ${storageFailoverAfter}`];
