import type { GuestId } from "@berth/claims";
import { guestHold } from "@berth/fleet/membership/holds";
import { stoppedOf } from "@berth/fleet/membership/stops";
import { isManagedType } from "@berth/model";
import { oldestLevel } from "@berth/p2p/transport/protocol-names";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import { reachabilityByHost } from "../../status/views/reachability.ts";
import { refuseDuringJob, requireGuest } from "../guest-checks.ts";
import { refusal } from "../host-checks.ts";
import { requireLevel, requireVoters } from "../member-checks.ts";
import { name, operation, text } from "../operation.ts";

const yearSeconds = 366 * 86_400;

/** Writes a stop order into the guest's register. Any host can, and it reaches the owner through the voters. */
export const stop = operation({
  schema: z.strictObject({
    kind: z.literal("stop"),
    guest: name,
    seconds: z.number().min(1).max(yearSeconds).optional(),
    operator: text,
  }),
  describe: ({ guest, seconds }) => `stop ${guest}${seconds === undefined ? "" : ` for ${Math.round(seconds)} s`}`,
  validate({ kind, guest, seconds, operator: by }, { snapshot }) {
    requireStoppable(guest, snapshot);
    requireVoters("stop guests", "stop", snapshot);
    // An outdated host that has a quorum without this one could start the guest again.
    requireLevel(oldestLevel, "a stop", snapshot);
    if (stoppedOf(snapshot, guest) === undefined) requireReachableOwner(guest, snapshot);
    const end = seconds === undefined ? {} : { forMs: Math.round(seconds * 1_000) };
    return { steps: [{ kind, guest, by, ...end, stamp: snapshot.wallClockMs }] };
  },
});

/** Lifts a stop order. This needs neither the last owner nor a promise, so that every stop can be lifted. */
export const start = operation({
  schema: z.strictObject({ kind: z.literal("start"), guest: name, operator: text }),
  response: ["unchanged"],
  describe: ({ guest }) => `start ${guest}`,
  validate({ guest, operator: by }, { snapshot }) {
    const isStopped = stoppedOf(snapshot, guest) !== undefined;
    if (!isStopped) requireGuest(guest, snapshot);
    refuseDuringJob(guest, snapshot, ({ step }) => step === "revert-snapshot" || step === "use-restored");
    requireVoters("start guests", "start", snapshot);
    const steps = [{ kind: "stop", guest, by, forMs: 0, stamp: snapshot.wallClockMs } as const];
    if (isStopped) return { steps };
    // An unconfirmed stop may still be at one voter, or may not have reached this host. Only a ballot rules that out.
    const isPossible = guestHold(snapshot.claims, guest) === undefined;
    return { steps: isPossible ? steps : [], unchanged: true };
  },
});

function requireStoppable(guest: GuestId, snapshot: AgentSnapshot): void {
  const { promise, view, adverts } = requireGuest(guest, snapshot);
  const inPolicy = 'set `environment_state => "down"` in policy instead';
  const isGuarded = snapshot.policy.guarded.some(({ name }) => name === guest);
  if (promise === undefined && !isGuarded && !adverts.some(({ advert }) => advert.promised))
    throw refusal(`no policy promises ${guest}, so Berth does not manage it`, "shut it down with virsh on its host");
  if (promise !== undefined && isManagedType(promise.type))
    throw refusal(`${guest} is of type ${promise.type} and runs on no host of the fleet`, inPolicy);
  if (view?.isInGossipMode === true || adverts.some(({ advert }) => advert.promised && advert.mode === "gossip"))
    throw refusal(`${guest} is in gossip mode, so a host that missed the stop would start it again`, inPolicy);
}

function requireReachableOwner(guest: GuestId, snapshot: AgentSnapshot): void {
  const owner = reachabilityByHost(snapshot).get(requireGuest(guest, snapshot).claim?.claim.owner ?? "");
  if (owner === undefined || owner.isReachable) return;
  const [other] = owner.heardBy;
  throw new AgentError("AGENT_UNREACHABLE", `${guest} cannot be shut down on its owner: ${owner.silence}`, {
    remedy:
      other === undefined ? "try again once the guest has failed over or its owner is back" : `run it on ${other}`,
  });
}
