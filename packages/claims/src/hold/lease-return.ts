/**
 * Stores the request with which a host returns its long lease at a power-off, so that the next incarnation can send it
 * again. Voters that were already off would otherwise make that boot wait for the whole lease. To a voter the repeated
 * request is a delayed message, which cannot shorten a lease that a later request has obtained (protocol, step 21).
 */
import type { Membership } from "../base/membership.ts";
import type { Outbox } from "../base/outbox.ts";
import type { HostId } from "../base/types.ts";
import type { Hold } from "../formats/hold-messages.ts";
import type { DurableRecord, ReturnedLease } from "../formats/records.ts";
import type { Rules } from "../rules/rules.ts";

interface Dependencies {
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
}

export class LeaseReturn {
  readonly #deps: Dependencies;
  #returned: ReturnedLease | undefined;

  constructor(deps: Dependencies, durable: readonly DurableRecord[]) {
    this.#deps = deps;
    this.#returned = durable.find((record) => record.kind === "returned-lease")?.value ?? undefined;
  }

  /** Whether the incarnation has given up its long lease, and has requested none since. */
  isReturnedBy(inc: number): boolean {
    return this.#returned?.inc === inc;
  }

  onRequest({ inc, nonce, life, attempt, leaseMs }: Hold, isFinal: boolean): void {
    if (isFinal && !this.isReturnedBy(inc)) this.#store({ version: 1, inc, nonce, life, attempt });
    else if (leaseMs > 0 && this.isReturnedBy(inc)) this.#store(undefined);
  }

  /** Sends the stored request to a voter that makes `presentInc` wait for an earlier incarnation's lease. */
  repeat(voter: HostId, presentInc: number): void {
    const { rules, outbox, membership } = this.#deps;
    if (this.#returned === undefined || !rules.shutdown.repeatsLeaseReturn(this.#returned.inc < presentInc)) return;
    const { version: _, ...request } = this.#returned;
    const { fleet, config } = membership;
    outbox.send(voter, { kind: "hold", fleet, cfg: config.number, ...request, leaseMs: 0, orders: [] });
  }

  #store(returned: ReturnedLease | undefined): void {
    this.#returned = returned;
    this.#deps.outbox.persist({ kind: "returned-lease", value: returned ?? null });
  }
}
