import { isSameBallot } from "../base/ballot.ts";
import { tombstone } from "../formats/collect-messages.ts";
import type { Accept, AcceptReply } from "../formats/messages.ts";
import { decodeRegister } from "../formats/registers.ts";
import type { VoterDependencies } from "./dependencies.ts";
import { promisedFor } from "./state.ts";

/**
 * Handles ACCEPT for many guests under one ballot: persists and acknowledges each value unless a higher ballot was
 * promised. A claim of an incarnation that this voter has fenced is also refused, because that incarnation has ended.
 */
export function onAccept(deps: VoterDependencies, accept: Accept): AcceptReply["results"] {
  const { state, rules, outbox } = deps;
  return accept.values.map(({ guest, value }) => {
    const promised = promisedFor(state, rules, guest);
    if (!rules.mayAccept(promised, accept.ballot)) return { guest, rejectedBy: promised };
    const known = value.owner === null ? undefined : state.hosts.get(value.owner);
    const before = decodeRegister(guest, state.registers.get(guest)?.value ?? tombstone);
    const { run, stop } = decodeRegister(guest, value);
    // Holds and stops do not block the same run: a migration that completed before its source learned of the hold must
    // not lose the guest's memory.
    const isSameRun = before.run.name === run.name;
    const hold = isSameRun ? undefined : state.holds.ofGuest(guest);
    const hasNewOrder = (stop?.serial ?? -1) > (before.stop?.serial ?? -1);
    const addsOnlyOrder = hasNewOrder && (isSameRun || accept.ballot.host !== value.owner);
    const isOwnerAccepted = rules.acceptsOwner(known, value) || rules.storesOrderOfFenced(addsOnlyOrder);
    if (!isOwnerAccepted || !rules.mayClaimHeld(hold, value.owner)) return { guest, fenced: true };
    const isStopped = !isSameRun && state.holds.stops.stoppedBy(guest) !== undefined;
    if (!rules.mayClaimStopped(isStopped, value.owner)) return { guest, fenced: true };
    const stored = state.registers.get(guest);
    const isRepeated = [stored?.promised, stored?.acceptedBallot].every((each) => isSameBallot(each, accept.ballot));
    // A repeated request needs no write. Its reply still waits for the first one, as all output does (`host-loop.ts`).
    if (isRepeated && JSON.stringify(stored?.value) === JSON.stringify(value)) return { guest };
    const register = { promised: accept.ballot, acceptedBallot: accept.ballot, value };
    state.registers.set(guest, register);
    outbox.persist({ kind: "voter-register", guest, value: register });
    return { guest };
  });
}
