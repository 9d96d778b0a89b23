import type { GuestId, SwitchBarrier } from "@berth/claims";
import type { BasePorts, DiskPorts } from "../ports.ts";
import type { StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import type { DependentPorts } from "./base-of-another.ts";
import type { ChainPorts } from "./chain-check.ts";
import type { LeftoverPorts } from "./leftovers.ts";
import type { MetadataPorts } from "./metadata-check.ts";
import type { WaitPorts } from "./record-waits.ts";
import type { FactPorts } from "./start-facts.ts";

export interface StartCheckPorts
  extends WaitPorts,
    MetadataPorts,
    Pick<BasePorts, "guest">,
    ChainPorts,
    FactPorts,
    Pick<DiskPorts, "readImage">,
    LeftoverPorts {
  readonly records: WaitPorts["records"] &
    ChainPorts["records"] &
    MetadataPorts["records"] &
    LeftoverPorts["records"] &
    DependentPorts["records"];

  readonly localStates: { obstacles(guests: readonly GuestId[]): Task<ReadonlyMap<GuestId, string>> };

  /** The definition that policy states for the guest, if any. */
  statedXml(guest: GuestId): string | undefined;
  isDisposable(guest: GuestId): boolean;

  /** Absent where no dead-man can see a guest's disks. */
  readonly barriers?: {
    /** Returns the barriers beside the record's images, by image. One that cannot be read is undefined. */
    read(record: StateRecord): Task<ReadonlyMap<string, SwitchBarrier | undefined>>;
    remove(image: string): Task;
  };

  /** An operator has accepted other data, so the guest's readiness may have changed. */
  onAccepted(guest: GuestId): void;
}
