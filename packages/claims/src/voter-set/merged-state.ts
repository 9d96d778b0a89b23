import type { GuestId, HostId, KnownHost, Register } from "../base/types.ts";
import { guestsPerMessage, type SnapshotPage } from "../formats/messages.ts";
import { addsTo, mergeHost, mergeRegister } from "../voter/merge.ts";
import { allPages } from "../voter/snapshot-source.ts";

export class MergedState {
  readonly #registers = new Map<GuestId, Register>();
  #unpaged = new Map<GuestId, Register>();

  get fillsPage(): boolean {
    return this.#unpaged.size >= guestsPerMessage;
  }

  add(registers: SnapshotPage["registers"]): void {
    for (const { guest, register } of registers) {
      const before = this.#registers.get(guest);
      if (!addsTo(before, register)) continue;
      const merged = mergeRegister(before, register);
      this.#registers.set(guest, merged);
      this.#unpaged.set(guest, merged);
    }
  }

  /** Returns pages with the merged hosts and the registers that changed since the last call. */
  takePages(reported: SnapshotPage["hosts"]): readonly SnapshotPage[] {
    const hosts = new Map<HostId, KnownHost>();
    for (const { host, known } of reported) hosts.set(host, mergeHost(hosts.get(host), known));
    const registers = this.#unpaged;
    this.#unpaged = new Map();
    return allPages({ hosts, registers });
  }
}
