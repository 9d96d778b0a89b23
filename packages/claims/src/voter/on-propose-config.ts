import type { ProposeConfig, ProposeConfigReply } from "../formats/messages.ts";
import type { VoterDependencies } from "./dependencies.ts";

/**
 * The next configuration is itself a Paxos register at the old voters, so two competing changes cannot both win
 * (protocol, step 11). A sealed voter still replies, so that a second coordinator can learn what was chosen and
 * complete it.
 */
export function onProposeConfig(deps: VoterDependencies, request: ProposeConfig): ProposeConfigReply | undefined {
  const { state, rules, outbox } = deps;
  if (state.activeCfg !== request.cfg) return undefined;
  const { fleet, cfg, life, phase, ballot } = request;
  const header = { kind: "propose-config-reply", fleet, cfg, life, voter: state.disk, phase, ballot } as const;
  const allowed = phase === "prepare" ? rules.mayPromise : rules.mayAccept;
  if (!allowed(state.next.promised, ballot)) return { ...header, rejectedBy: state.next.promised };
  if (phase === "accept" && request.next !== undefined)
    state.next = { promised: ballot, acceptedBallot: ballot, next: request.next };
  else state.next = { ...state.next, promised: ballot };
  outbox.persist({ kind: "voter-next", value: state.next });
  const { acceptedBallot, next } = state.next;
  return {
    ...header,
    ...(acceptedBallot === undefined ? {} : { acceptedBallot }),
    ...(next === undefined ? {} : { next }),
  };
}
