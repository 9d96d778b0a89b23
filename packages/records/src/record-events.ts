/** Routes a host's events to the machines of this package, in the same way in the agent and the simulator. */

import type { DurableRecord, GuestId, HostId, LogEvent } from "@berth/claims";
import type { Renames } from "./identity/renames.ts";
import type { Readiness } from "./readiness/readiness.ts";
import type { RecordExchange } from "./record-exchange.ts";
import type { Recorder } from "./recorder/recorder.ts";
import type { ReplicaKeeper } from "./replicas/replica-keeper.ts";
import type { ReplicatedDisk } from "./replicas/replica-ports.ts";

export interface RecordMachines {
  readonly recorder: Pick<Recorder, "request" | "onArrived" | "onPolicyChanged">;
  readonly exchange: Pick<RecordExchange, "onPolicyChanged">;
  readonly renames: Pick<Renames, "follow">;
  readonly replicas: Pick<ReplicaKeeper<ReplicatedDisk>, "onPolicyChanged" | "onRecordChanged">;
  readonly readiness: Pick<Readiness, "request" | "onGuestsChanged" | "onPeerDown" | "onProtocolNote">;
}

export class RecordEvents {
  readonly #machines: RecordMachines;

  constructor(machines: RecordMachines) {
    this.#machines = machines;
  }

  /** Schedules a recording of a guest as soon as the protocol has persisted this host's ownership of it. */
  onPersisted(records: readonly DurableRecord[]): void {
    for (const record of records) if (record.kind === "owned") this.#machines.recorder.request(record.guest);
  }

  onProtocolNote(note: LogEvent): void {
    if (note.code === "MOVED" && note.guest !== undefined) this.#machines.recorder.onArrived(note.guest);
    if (note.code === "RELEASED" && note.guest !== undefined) this.#machines.recorder.request(note.guest);
    this.#machines.readiness.onProtocolNote(note);
  }

  /** The domain was started, paused, resumed or stopped. */
  onLifecycleEvent(guest: GuestId): void {
    this.#machines.recorder.request(guest);
  }

  onDefinitionChanged(guest: GuestId): void {
    this.#machines.recorder.request(guest);
    this.#machines.readiness.request([guest]);
  }

  onRecordChanged(guest: GuestId): void {
    const { recorder, renames, replicas, readiness } = this.#machines;
    renames.follow([guest]);
    recorder.request(guest);
    replicas.onRecordChanged(guest);
    readiness.request([guest]);
  }

  /** Call before the protocol learns of the guests. */
  onPromisedGuestsChanged(): void {
    this.#machines.renames.follow();
    this.#machines.readiness.onGuestsChanged();
  }

  /** @param changed the guests whose requirements may have changed. @default all */
  onPolicyChanged(changed?: readonly GuestId[]): void {
    const { recorder, exchange, replicas, readiness } = this.#machines;
    recorder.onPolicyChanged(changed);
    exchange.onPolicyChanged();
    replicas.onPolicyChanged();
    readiness.request(changed);
  }

  /** A hypervisor was polled for the first time, was lost or is back. */
  onHypervisorsChanged(): void {
    this.#machines.readiness.request(undefined, 0);
  }

  onPeerDown(host: HostId): void {
    this.#machines.readiness.onPeerDown(host);
  }
}
