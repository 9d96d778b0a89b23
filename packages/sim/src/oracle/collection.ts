/**
 * Checks the garbage collection of registers: a register is deleted only when nothing depends on it, its promise stays
 * in force, and its old values never return.
 */
import type { Ballot, ClaimValue, DurableRecord, GuestId, Message, VoterId } from "@berth/claims";
import type { Machine } from "../host/machine.ts";
import { type ClaimOracle, compareBallots, isTombstone } from "./claims.ts";
import type { ViolationCode } from "./violation.ts";

interface Dependencies {
  readonly machines: readonly Machine[];
  readonly claims: ClaimOracle;
  /** Whether the guest's data is modeled. The simulator never deletes data. */
  readonly hasData: (guest: GuestId) => boolean;
  readonly report: (code: ViolationCode, text: string) => void;
}

export class CollectionOracle {
  readonly #deps: Dependencies;
  /** The ballot of the last tombstone, by voter and register. */
  readonly #erased = new Map<string, Ballot>();
  /** For each register, the ballot of the last tombstone that a voter has dropped. */
  readonly #cleared = new Map<GuestId, Ballot>();
  /** The voters and registers for which a claim or release has been stored. */
  readonly #stored = new Set<string>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  get cleared(): number {
    return this.#cleared.size;
  }

  /** Checks a durable write. Call before the claim oracle sees the record. */
  written(voter: VoterId, record: DurableRecord): void {
    if (record.kind !== "voter-register" || record.value === null) return;
    const { guest } = record;
    const { promised, acceptedBallot, value } = record.value;
    const erased = this.#erased.get(`${voter}\n${guest}`);
    if (erased !== undefined && compareBallots(promised, erased) < 0)
      this.#deps.report(
        "PROMISE_BROKEN",
        `${voter} promises ballot ${promised.n} for ${guest}, which was erased at ballot ${erased.n}`,
      );
    if (erased !== undefined && value === undefined && compareBallots(promised, erased) === 0)
      this.#cleared.set(guest, erased);
    if (acceptedBallot === undefined || value === undefined) return;
    if (!isTombstone(value)) {
      this.#stored.add(`${voter}\n${guest}`);
      return;
    }
    this.#erased.set(`${voter}\n${guest}`, acceptedBallot);
    const before = this.#deps.claims.owner(guest);
    if (before === undefined || compareBallots(before.ballot, acceptedBallot) >= 0) return;
    // A reset keeps only the claims that its host had, and an operator's start may then write the empty value.
    if (this.#deps.claims.wasReset && !this.#stored.has(`${voter}\n${guest}`)) return;
    // A stop or start of a guest that was never claimed writes an empty value too, and erases nothing.
    const why = isTombstone(before.value) ? undefined : this.#stillNeeded(guest, before.value);
    if (why !== undefined) this.#deps.report("COLLECTED_EARLY", `${voter} erases ${guest}, although ${why}`);
  }

  sent(message: Message): void {
    // Not checked after a quorum reset, because the host that reset it may have left the old voter set long ago.
    if (message.kind !== "prepare-reply" || this.#cleared.size === 0 || this.#deps.claims.wasReset) return;
    for (const { guest, acceptedBallot } of message.results) {
      const cleared = this.#cleared.get(guest);
      if (cleared !== undefined && acceptedBallot !== undefined && compareBallots(acceptedBallot, cleared) < 0)
        this.#deps.report("CLAIM_RESURRECTED", `${message.voter} reports a value of ${guest} that was erased`);
    }
  }

  #stillNeeded(name: GuestId, { owner, inc, runId }: ClaimValue): string | undefined {
    const { machines, claims, hasData } = this.#deps;
    const [run, holder] = runId.split("\n");
    const claim = holder === undefined ? undefined : claims.owner(holder)?.value;
    if (holder !== undefined) return claim?.runId.split("\t", 1)[0] === run ? `${holder} holds it` : undefined;
    if (owner !== null && inc > claims.fencedInc(owner)) return `${owner} owns it`;
    if (hasData(name) && runId.includes("\t#")) return "its data exists";
    const holderOfMemory = machines.find((machine) => {
      const { saved, processes } = machine.hypervisor;
      // Skip cloned hosts, because the protocol consults only one of two machines with the same identity.
      const isCloned = machines.some((other) => other !== machine && other.identity === machine.identity);
      // A domain that an operator has started or restored outside Berth never had this register.
      const process = processes.get(name);
      return !isCloned && (saved.has(name) || (process?.startedManually === false && !process.isRestored));
    });
    return holderOfMemory && `${holderOfMemory.name} has its memory`;
  }
}
