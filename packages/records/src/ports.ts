/** The ports that several machines of this package use. The agent supplies real ones, the simulator virtual ones. */

import type { GuestId, GuestView, HostEvent, HostId } from "@berth/claims";
import type { FirmwareLocation } from "@berth/domain-xml";
import type { FoundDisk, FoundFirmware } from "./disks.ts";
import type { ImageFile, ImageReading } from "./image-sizes.ts";
import type { GuestHistory } from "./record-extension.ts";
import type { RecordedDisk, RecordedFirmware, StateRecord } from "./state-record.ts";
import type { Task, Timers } from "./task.ts";

export interface LogEntry {
  readonly level: "info" | "warning";
  readonly code:
    | "DEFINITION"
    | "REPLICA"
    | "GUEST_OTHER_DATA"
    | "DISK_ACCESS"
    | "GUEST_CHANGED_OFF"
    | "HOME_UNCONFIRMED";
  readonly guest?: GuestId;
  readonly text: string;
}

export interface BasePorts extends Timers {
  readonly self: HostId;
  /** The ownership protocol's current view of a guest. */
  guest(guest: GuestId): GuestView | undefined;
  /** Passes an event to the ownership protocol. */
  handle(event: HostEvent): void;
  log(entry: LogEntry): void;
}

/** The results are in the order of the arguments. */
export interface DiskPorts {
  inspectDisks(sources: readonly RecordedDisk["source"][]): Task<readonly FoundDisk[]>;
  inspectFirmware(locations: readonly FirmwareLocation[]): Task<readonly FoundFirmware[]>;
  /** Skips paths that do not exist yet. An entry without `files` is on shared storage, too large or unreadable. */
  readFirmware(locations: readonly FirmwareLocation[]): Task<readonly RecordedFirmware[]>;
  /** The backing images that a qcow2 file names, nearest first. Undefined if they cannot be read. */
  backingChain(path: string): Task<readonly string[] | undefined>;
  /** A hash of the whole file, computed once for each version of it. Undefined until it is known. */
  imageDigest(path: string): Task<string | undefined>;
  /** Reads a bounded part of the file's tables, or with `isThorough` as many as it takes to find a missing end. */
  readImage(file: ImageFile, isThorough: boolean): Task<ImageReading>;
  /** Writes the firmware files atomically and durably. */
  installFirmware(firmware: RecordedFirmware): Task;
}

export interface HistoryPorts {
  /** Undefined if the hypervisor keeps no history, or has no such domain. */
  readHistory(guest: GuestId): Task<GuestHistory | undefined>;
  /** Changes only metadata. `replace` also removes what `history` lacks. */
  installHistory(guest: GuestId, history: GuestHistory, how: "add" | "replace"): Task;
}

export interface PolicyPorts {
  /** `removed` if policy deletes the guest or does not name it. Undefined until a policy is in force. */
  wantedState(guest: GuestId): "running" | "down" | "removed" | undefined;
  /** The UUID that policy states for the guest, if any. */
  promisedUuid(guest: GuestId): string | undefined;
  /** The promise's tag `berth_id`. It begins with the UUID. */
  promisedId(guest: GuestId): string | undefined;
  /** The promised guests that have this UUID in policy or, if policy states none, on this host's hypervisor. */
  guestsWithUuid(uuid: string): readonly GuestId[];
  /** The UUID of this host's domain of that name at the last poll. */
  definedUuid(guest: GuestId): string | undefined;
  /** Compares the promise of a name with a record. Undefined unless policy promises the name. */
  promisedDisks(guest: GuestId, record: StateRecord): PromisedDisks | undefined;
}

interface StatedDisks {
  /** The writable disks that the policy names. */
  readonly places: readonly string[];
}

export interface PromisedDisks {
  /** `builtFile` is the name of the disk that Berth also builds, as it does for `env_disk`. */
  readonly now: StatedDisks & { readonly builtFile?: string | undefined };
  /** What the policy of the record states, if that is known. */
  readonly before: (StatedDisks & { readonly isBuilt: boolean }) | undefined;
  /** The disks that the recorded definition has once the present policy is applied to it. */
  readonly planned: readonly string[];
}
