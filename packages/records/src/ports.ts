/** The ports that several machines of this package use. The agent supplies real ones, the simulator virtual ones. */
import type { GuestId, GuestView, HostEvent, HostId } from "@berth/claims";
import type { FirmwareLocation } from "@berth/domain-xml";
import type { FoundDisk, FoundFirmware } from "./disks.ts";
import type { RecordedDisk, RecordedFirmware } from "./state-record.ts";
import type { Task, Timers } from "./task.ts";

export interface LogEntry {
  readonly level: "info" | "warning";
  readonly code: "DEFINITION" | "REPLICA" | "GUEST_OTHER_DATA" | "DISK_ACCESS";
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
  /** Atomic and durable. */
  installFirmware(firmware: RecordedFirmware): Task;
}
