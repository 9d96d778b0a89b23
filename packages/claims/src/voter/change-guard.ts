/**
 * Suspends the deletion of registers from the first proposal of a voter change on, because a copy in progress would
 * bring them back (protocol, step 18).
 */
import type { Now } from "../base/time.ts";
import type { Ballot } from "../base/types.ts";
import type { VoterDependencies } from "./dependencies.ts";

/** A proposal that is not accepted within this time counts as abandoned. */
const abandonedMs = 600_000;

export class ChangeGuard {
  readonly #deps: Pick<VoterDependencies, "state" | "outbox">;
  #seen: { readonly promised: Ballot; readonly sinceMs: number } | undefined;
  #revoked: Ballot | undefined;

  constructor(deps: Pick<VoterDependencies, "state" | "outbox">) {
    this.#deps = deps;
  }

  get isChanging(): boolean {
    const { sealed, next } = this.#deps.state;
    return sealed !== undefined || next.next !== undefined || (next.promised.n > 0 && next.promised !== this.#revoked);
  }

  /** Outbids an abandoned proposal, so that its coordinator cannot continue with an outdated copy. */
  revokeAbandoned(now: Now): void {
    const { state, outbox } = this.#deps;
    const { promised, next } = state.next;
    if (!this.isChanging || next !== undefined || state.sealed !== undefined) return;
    if (this.#seen?.promised !== promised) this.#seen = { promised, sinceMs: now.bootMs };
    if (now.bootMs - this.#seen.sinceMs < abandonedMs) return;
    this.#revoked = { ...promised, life: promised.life + 1 };
    state.next = { promised: this.#revoked };
    outbox.persist({ kind: "voter-next", value: state.next });
  }
}
