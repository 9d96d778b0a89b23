import { compareBallots } from "../base/ballot.ts";
import type { Now } from "../base/time.ts";
import type { Ballot, ClaimValue, GuestId, Register } from "../base/types.ts";
import { type Collect, type CollectEntry, tombstone } from "../formats/collect-messages.ts";
import { decodeRegister } from "../formats/registers.ts";
import type { VoterDependencies } from "./dependencies.ts";
import { isFenceEffective } from "./lease-view.ts";
import { floorRegister, promisedFor } from "./state.ts";

type Dependencies = Pick<VoterDependencies, "state" | "rules" | "outbox">;

/** Whether this voter knows that the value no longer grants anything. */
export function isObsolete(
  { state, rules }: Dependencies,
  guest: GuestId,
  value: ClaimValue | undefined,
  now: Now,
): boolean {
  if (value === undefined) return true;
  const { heldBy, run, unknown, unreadableStop } = decodeRegister(guest, value);
  if (heldBy !== undefined) return rules.isMarkObsolete(state.registers.has(heldBy));
  if (run.unfenced.length > 0 || (run.pin ?? unknown ?? unreadableStop) !== undefined) return false;
  return value.owner === null || rules.isClaimObsolete(isFenceEffective(state, rules, value.owner, value.inc, now));
}

/** @returns the entries for which the step succeeded */
export function onCollect(deps: Dependencies, { step, ballot, registers }: Collect, now: Now): readonly CollectEntry[] {
  const entries = registers.filter(({ guest }) => guest !== floorRegister);
  if (step === "check" || step === "confirm")
    return entries.filter(({ guest, value }) => isObsolete(deps, guest, value, now));
  if (step === "promise") return entries.flatMap(({ guest }) => promise(deps, guest, ballot) ?? []);
  // A register that a claimant has prepared since has a higher promise, and is kept.
  const held = entries.filter(({ guest }) => {
    const register = deps.state.registers.get(guest);
    return register !== undefined && deps.rules.mayErase(register.promised, ballot);
  });
  if (step === "delete" && held.length > 0) raiseFloor(deps, ballot);
  const next = {
    erase: { promised: ballot, acceptedBallot: ballot, value: tombstone },
    clear: { promised: ballot },
    delete: null,
  }[step];
  for (const { guest } of held) write(deps, guest, next);
  return held;
}

function promise(deps: Dependencies, guest: GuestId, ballot: Ballot): CollectEntry | undefined {
  const { state, rules } = deps;
  const register = state.registers.get(guest);
  const promised = promisedFor(state, rules, guest);
  // The second condition keeps a duplicate from recreating what its own round has deleted.
  if (!rules.mayPromise(promised, ballot) || (register === undefined && compareBallots(promised, ballot) === 0))
    return undefined;
  write(deps, guest, { ...register, promised: ballot });
  const { acceptedBallot, value } = register ?? {};
  return acceptedBallot === undefined || value === undefined ? { guest } : { guest, acceptedBallot, value };
}

function raiseFloor(deps: Dependencies, ballot: Ballot): void {
  const floor = deps.state.registers.get(floorRegister)?.promised;
  if (deps.rules.keepsFloor() && (floor === undefined || compareBallots(ballot, floor) > 0))
    write(deps, floorRegister, { promised: ballot });
}

function write({ state, outbox }: Dependencies, guest: GuestId, value: Register | null): void {
  if (value === null) state.registers.delete(guest);
  else state.registers.set(guest, value);
  outbox.persist({ kind: "voter-register", guest, value });
}
