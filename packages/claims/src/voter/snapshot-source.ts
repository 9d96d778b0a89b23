/**
 * Serves SNAPSHOT (protocol, step 11): a voter's state, page by page. The reader follows the cursors, and a page
 * without one ends the snapshot. Only a sealed voter ends a snapshot, and all pages read until then merge to its sealed
 * state.
 *
 * Before the seal a reader can take a *baseline*: the registers at one point in time. After the seal it then gets only
 * the hosts and the registers that changed since. A baseline is kept only in memory; a reader whose baseline was lost
 * starts again.
 */

import type { Now } from "../base/time.ts";
import type { GuestId, Register } from "../base/types.ts";
import { guestsPerMessage, type Snapshot, type SnapshotPage, type SnapshotReply } from "../formats/messages.ts";
import type { VoterDependencies } from "./dependencies.ts";
import type { VoterState } from "./state.ts";

/**
 * Requests a baseline. This cursor, `base/ID/PAGE` and `changes/ID/PAGE` sort before every key, so releases up to
 * 0.2.0+500fbbe treat them as the start of a full snapshot, which they serve only when sealed.
 */
export const baselineCursor = "base";

/** Whether the reader has the complete baseline, so that the rest is served only after the seal. */
export function isPastBaseline(cursor: string): boolean {
  return cursor.startsWith("changes/");
}

/** How long a snapshot stays cached after its last use. */
const keptMs = 120_000;

type Contents = Pick<VoterState, "hosts" | "registers">;
type Page = Pick<SnapshotReply, "page" | "nextCursor">;

interface Baseline {
  readonly id: string;
  readonly registers: ReadonlyMap<GuestId, Register>;
  readonly pages: readonly SnapshotPage[];
  changes?: readonly SnapshotPage[];
}

export class SnapshotSource {
  readonly #deps: VoterDependencies;
  readonly #runNumber: number;
  #baselines = 0;
  #baseline: Baseline | undefined;
  #sealedKeys: readonly string[] | undefined;
  #usedMs = 0;

  /** @param life the number of the agent run, which makes baseline ids unique across restarts */
  constructor(deps: VoterDependencies, life: number) {
    this.#deps = deps;
    this.#runNumber = life;
  }

  handle({ fleet, cfg, life, cursor }: Snapshot, now: Now): SnapshotReply | undefined {
    const { state } = this.#deps;
    if (state.activeCfg !== cfg) return undefined;
    this.#usedMs = now.bootMs;
    const page = this.#page(cursor);
    return page && { kind: "snapshot-reply", fleet, cfg, life, voter: state.disk, cursor, ...page };
  }

  forget(): void {
    this.#baseline = undefined;
    this.#sealedKeys = undefined;
  }

  tick(now: Now): void {
    if (now.bootMs - this.#usedMs > keptMs) this.forget();
  }

  #page(cursor: string): Page | undefined {
    const { state, rules } = this.#deps;
    const isSealed = state.sealed !== undefined;
    const [kind, id = "", number] = cursor.split("/");
    if (kind !== "base" && kind !== "changes") return isSealed ? this.#fullPage(cursor) : undefined;
    if (this.#baseline === undefined || !rules.isSameBaseline(id, this.#baseline.id))
      return isSealed ? this.#fullPage("") : basePage(this.#takeBaseline(), 0);
    if (kind === "base") return basePage(this.#baseline, Number(number));
    return rules.endsSnapshot(isSealed) ? this.#changesPage(this.#baseline, Number(number)) : undefined;
  }

  /** Readers share one baseline. */
  #takeBaseline(): Baseline {
    if (this.#baseline === undefined) {
      const registers = new Map(this.#deps.state.registers);
      const id = `${this.#runNumber}.${++this.#baselines}`;
      this.#baseline = { id, registers, pages: allPages({ hosts: new Map(), registers }) };
    }
    return this.#baseline;
  }

  #changesPage(baseline: Baseline, number: number): Page | undefined {
    const { state, rules } = this.#deps;
    if (baseline.changes === undefined) {
      const registers = new Map<GuestId, Register>();
      for (const [guest, register] of state.registers)
        if (rules.changedSinceBaseline(baseline.registers.get(guest), register)) registers.set(guest, register);
      baseline.changes = allPages({ hosts: state.hosts, registers });
    }
    const page = baseline.changes[number];
    if (page === undefined) return undefined;
    return number + 1 < baseline.changes.length
      ? { page, nextCursor: `changes/${baseline.id}/${number + 1}` }
      : { page };
  }

  /** In key order, so that a reader can continue after this voter restarts. */
  #fullPage(cursor: string): Page {
    const { hosts, registers } = this.#deps.state;
    this.#sealedKeys ??= [
      ...[...hosts.keys()].sort().map((host) => `h/${host}`),
      ...[...registers.keys()].sort().map((guest) => `r/${guest}`),
    ];
    const from = this.#sealedKeys.findIndex((key) => key > cursor);
    const keys = from < 0 ? [] : this.#sealedKeys.slice(from, from + guestsPerMessage);
    const page = pageOf({ hosts: pick(hosts, "h/", keys), registers: pick(registers, "r/", keys) });
    const last = keys.at(-1);
    return last === undefined || last === this.#sealedKeys.at(-1) ? { page } : { page, nextCursor: last };
  }
}

function basePage({ id, pages }: Baseline, number: number): Page | undefined {
  const page = pages[number];
  return page && { page, nextCursor: number + 1 < pages.length ? `base/${id}/${number + 1}` : `changes/${id}/0` };
}

function pick<T>(from: ReadonlyMap<string, T>, prefix: string, keys: readonly string[]): Map<string, T> {
  const picked = new Map<string, T>();
  for (const key of keys) {
    const name = key.slice(prefix.length);
    const value = key.startsWith(prefix) ? from.get(name) : undefined;
    if (value !== undefined) picked.set(name, value);
  }
  return picked;
}

function pageOf({ hosts, registers }: Contents): SnapshotPage {
  return {
    hosts: Array.from(hosts, ([host, known]) => ({ host, known })),
    registers: Array.from(registers, ([guest, register]) => ({ guest, register })),
  };
}

/** Splits hosts, then registers, into pages; there is always at least one page. */
export function allPages(contents: Contents): readonly SnapshotPage[] {
  const { hosts, registers } = pageOf(contents);
  const count = Math.max(1, Math.ceil((hosts.length + registers.length) / guestsPerMessage));
  const registerAt = (entry: number) => Math.max(0, entry - hosts.length);
  return Array.from({ length: count }, (_, number) => {
    const [from, to] = [number * guestsPerMessage, (number + 1) * guestsPerMessage];
    return { hosts: hosts.slice(from, to), registers: registers.slice(registerAt(from), registerAt(to)) };
  });
}
