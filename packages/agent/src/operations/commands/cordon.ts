import type { GuestId, HostId } from "@berth/claims";
import { promisedMemoryKib } from "@berth/host-policy/promised-definition";
import * as z from "zod";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import { listed } from "../../status/findings/finding.ts";
import { failoverOf } from "../../status/views/failover.ts";
import { knownGuests } from "../../status/views/fleet-guests.ts";
import { freeMemory } from "../../status/views/free-memory.ts";
import { reachabilityByHost } from "../../status/views/reachability.ts";
import { isForWitness, refusal } from "../host-checks.ts";
import { operation } from "../operation.ts";

export const cordon = operation({
  schema: z.strictObject({ kind: z.literal("cordon"), allow_stranded: z.boolean().optional() }),
  response: ["unchanged", "guests"],
  access: "remote",
  describe: () => "cordon",
  validate({ kind, allow_stranded }, context) {
    const { snapshot, host, strict } = context;
    if (isForWitness(context)) return { steps: [], unchanged: true };
    const guests = relyingOn(host, snapshot);
    if (strict && !allow_stranded && guests.length > 0)
      throw refusal(
        `${host} is the only failover host of ${listed(guests)}`,
        "`berth explain GUEST --on HOST` shows why; --anyway cordons it regardless.",
      );
    return { steps: [{ kind }], guests };
  },
});

export const uncordon = operation({
  schema: z.strictObject({ kind: z.literal("uncordon") }),
  response: ["unchanged"],
  access: "remote",
  describe: () => "uncordon",
  validate: ({ kind }, context) => (isForWitness(context) ? { steps: [], unchanged: true } : { steps: [{ kind }] }),
});

function relyingOn(host: HostId, snapshot: AgentSnapshot): GuestId[] {
  const freeByHost = new Map([...reachabilityByHost(snapshot)].map(([name, on]) => [name, freeMemory(on)]));
  return [...knownGuests(snapshot).values()].flatMap((known) => {
    const needsKib = (known.promise?.kind === "guest" ? promisedMemoryKib(known.promise) : undefined) ?? 0;
    const hasCapacity = (candidate: HostId) => {
      const free = freeByHost.get(candidate);
      return free?.kind !== "known" || needsKib <= free.kib;
    };
    const { ready = [], unknown = [] } = failoverOf(known, snapshot) ?? {};
    const [first, ...others] = [...ready, ...unknown].filter(hasCapacity);
    return first === host && others.length === 0 ? [known.guest] : [];
  });
}
