import type { GuestId } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import { diskHost } from "@berth/storage/disk-identity";
import { readMounts } from "@berth/storage/mounts";
import type { HookVerdict } from "../api/running-agent.ts";
import type { AgentComponents } from "./agent-components.ts";
import { identityConflict, startIdentity } from "./hook-identity.ts";
import { hookVerdict } from "./hook-verdict.ts";
import type { HostWorks } from "./host-works.ts";

/** Who answers libvirt's hook, from memory. */
export interface HookKnowledge {
  readonly parts: Pick<AgentComponents, "machine" | "home" | "clock">;
  readonly works: Pick<HostWorks, "policy" | "loop" | "ownStarts" | "moves">;
  readonly promisedBefore: ReadonlySet<GuestId>;
}

/** libvirt asks twice about a guest that migrates here: at `migrate` its owner is asked, and that answer stands for the start of its process. */
export async function judgeHook(
  knowledge: HookKnowledge,
  guest: GuestId,
  operation: string,
  xml: string,
): Promise<HookVerdict> {
  const { machine, home } = knowledge.parts;
  const { arrivals } = knowledge.works.moves;
  if (operation === "prepare" && arrivals.takeStart(guest)) return { kind: "allowed" };
  const verdict = judgeStart(knowledge, guest, xml);
  const owner = machine.guest(guest)?.claim?.owner ?? home.self;
  if (operation !== "migrate" || verdict.kind === "allowed" || owner === home.self) return verdict;
  try {
    await arrivals.byHand(guest, owner);
    return { kind: "allowed" };
  } catch (error) {
    return { kind: "refused", sentence: `${guest} stays on ${owner}: ${reasonOf(error)}` };
  }
}

/** First the guest's name decides, then its UUID and disks: another name may stand for a guest that another host owns. */
function judgeStart({ parts, works, promisedBefore }: HookKnowledge, guest: GuestId, xml: string): HookVerdict {
  const { machine, home, clock } = parts;
  const { policy, loop, ownStarts } = works;
  const isOwnStart = ownStarts.has(guest);
  const verdict = hookVerdict({
    guest,
    self: home.self,
    promise: policy.promises.get(guest),
    isGuarded: policy.isGuarded(guest),
    view: machine.guest(guest),
    isOwnStart,
    leased: policy.modeOf(guest) === "gossip" || loop.standing().leaseRemainingMs > 0,
    policyKnown: policy.inForce.generation > 0,
    promisedBefore: promisedBefore.has(guest),
  });
  if (isOwnStart || verdict.kind === "refused") return verdict;
  if (works.moves.doubtsDisks(guest))
    return {
      kind: "refused",
      sentence: `a move of ${guest} is not settled: its disks here may be incomplete or stale`,
    };
  const sentence = identityConflict({
    ...{ guest, self: home.self, ...startIdentity(xml, diskHost(readMounts())) },
    promised: policy.guests,
    ownerOf: (other) => machine.guest(other)?.claim?.owner ?? undefined,
    gossip: machine.heard(clock.now()).map(({ entry }) => entry),
  });
  return sentence === undefined ? verdict : { kind: "refused", sentence };
}
