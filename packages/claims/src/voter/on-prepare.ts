import { isSameBallot } from "../base/ballot.ts";
import type { Now } from "../base/time.ts";
import type { GuestId, HostId } from "../base/types.ts";
import type { LateHost, Prepare, PrepareReply } from "../formats/messages.ts";
import type { VoterDependencies } from "./dependencies.ts";
import { fenceableInMs, isFenceEffective } from "./lease-view.ts";
import { promisedFor } from "./state.ts";

/**
 * Handles PREPARE for many guests under one ballot: persists each promise and returns the accepted value. The reply
 * also gives this voter's view of each owner's lease, so that a host is not fenced merely because the claimant does not
 * know it.
 */
export function onPrepare(
  deps: VoterDependencies,
  prepare: Prepare,
  now: Now,
): Pick<PrepareReply, "results" | "owners"> {
  const owners = new Map<HostId, LateHost>();
  const results = prepare.guests.map((guest) => {
    const result = promise(deps, prepare, guest);
    const owner = result.value?.owner ?? null;
    if (owner !== null && result.value !== undefined) {
      const fenced = isFenceEffective(deps.state, deps.rules, owner, result.value.inc, now);
      const remainingMs = fenced ? 0 : fenceableInMs(deps.state, deps.rules, owner, now);
      owners.set(`${owner}/${result.value.inc}`, { host: owner, inc: result.value.inc, remainingMs });
    }
    return result;
  });
  return { results, owners: [...owners.values()] };
}

function promise(deps: VoterDependencies, prepare: Prepare, guest: GuestId): PrepareReply["results"][number] {
  const { state, rules, outbox } = deps;
  const register = state.registers.get(guest);
  const promised = promisedFor(state, rules, guest);
  if (!rules.mayPromise(promised, prepare.ballot)) return { guest, rejectedBy: promised };
  const value = { ...register, promised: prepare.ballot };
  state.registers.set(guest, value);
  // A repeated request needs no write. Its reply still waits for the first one, as all output does (`host-loop.ts`).
  if (!isSameBallot(register?.promised, prepare.ballot)) outbox.persist({ kind: "voter-register", guest, value });
  const { acceptedBallot, value: accepted } = value;
  return {
    guest,
    ...(acceptedBallot === undefined ? {} : { acceptedBallot }),
    ...(accepted === undefined ? {} : { value: accepted }),
  };
}
