/** Keeps a guest's snapshots and checkpoints in its record while the hypervisor lacks them, and puts them back. */
import type { GuestId } from "@berth/claims";
import { type MeaningPorts, meantRecord } from "../identity/promise-meaning.ts";
import type { HistoryPorts } from "../ports.ts";
import type { ExtensionChange } from "../record-extension.ts";
import type { StoredRecord } from "../state-record.ts";
import { attempt, type Task } from "../task.ts";

type Ports = HistoryPorts & MeaningPorts;

export class HistoryKeeper {
  /** The guests whose snapshots must stay out of the hypervisor, because libvirt migrates no guest that has any. */
  readonly migrating = new Set<GuestId>();
  readonly #ports: Ports;
  readonly #report: (guest: GuestId, error: unknown) => void;
  readonly #unrestored = new Set<GuestId>();

  constructor(ports: Ports, report: (guest: GuestId, error: unknown) => void) {
    this.#ports = ports;
    this.#report = report;
  }

  /** Gives a restored definition its history. A failure does not prevent the start, and each recording tries again. */
  *restore({ guest, extension }: StoredRecord): Task {
    this.#unrestored.delete(guest);
    if (extension?.history === undefined) return;
    if (!(yield* attempt(this.#ports.installHistory(guest, extension.history, "replace"))).ok)
      this.#unrestored.add(guest);
  }

  /** Returns what to change in the guest's next record. The recorded history stays if the current one is unknown. */
  *read(guest: GuestId): Task<ExtensionChange> {
    const held = this.#ports.records.get(guest);
    // The snapshots of a removed guest must not go to the next guest of its name.
    const isOwn = held?.extension?.off === undefined || meantRecord(this.#ports, guest) !== undefined;
    const { history: recorded, isHistoryDetached } = (isOwn && held?.extension) || {};
    const isMissing = recorded !== undefined && (isHistoryDetached === true || this.#unrestored.has(guest));
    const unchanged: ExtensionChange = isMissing ? { isHistoryDetached: true } : {};
    if (isMissing && this.migrating.has(guest)) return unchanged;
    try {
      if (isMissing) yield* this.#ports.installHistory(guest, recorded, "add");
      const history = yield* this.#ports.readHistory(guest);
      if (history === undefined) return unchanged;
      this.#unrestored.delete(guest);
      return { history, isHistoryDetached: this.migrating.has(guest) || undefined };
    } catch (error) {
      this.#report(guest, error);
      return unchanged;
    }
  }
}
