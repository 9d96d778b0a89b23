import type { Seal, SealReply } from "../formats/messages.ts";
import type { VoterDependencies } from "./dependencies.ts";

/**
 * Handles SEAL (protocol, step 11). From then on this voter grants, promises, accepts and fences nothing for its
 * configuration, and its replies name the next one. Only a chosen configuration is sealed for, so a second SEAL always
 * names the same one.
 */
export function onSeal(deps: VoterDependencies, request: Seal): SealReply | undefined {
  const { state, outbox } = deps;
  if (state.activeCfg === undefined || state.activeCfg !== request.cfg) return undefined;
  if (request.next.number !== state.activeCfg + 1) return undefined;
  if (state.sealed === undefined) {
    state.sealed = request.next;
    outbox.persist({ kind: "voter-sealed", value: request.next });
    outbox.log({
      level: "info",
      code: "VOTER_SEALED",
      text: `this voter is sealed: its voter set is being replaced by configuration ${request.next.number}`,
    });
  }
  const { fleet, cfg, life } = request;
  return { kind: "seal-reply", fleet, cfg, life, voter: state.disk, sealed: true };
}
