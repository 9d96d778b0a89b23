import type { GuestId, HostId } from "@berth/claims";
import * as z from "zod";
import type { AgentSnapshot } from "../../api/agent-snapshot.ts";
import { listed } from "../../api/findings/finding.ts";
import { failoverOf } from "../../api/views/failover.ts";
import { knownGuests } from "../../api/views/fleet-guests.ts";
import { freeMemory } from "../../api/views/free-memory.ts";
import { hearings } from "../../api/views/hearing.ts";
import { promisedMemoryKib } from "../../policy/guest-means.ts";
import { isForWitness, refusal } from "../host-checks.ts";
import { operation } from "../operation.ts";

export const cordon = operation({
  schema: z.strictObject({ kind: z.literal("cordon"), allow_stranded: z.boolean().optional() }),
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
  access: "remote",
  describe: () => "uncordon",
  validate: ({ kind }, context) => (isForWitness(context) ? { steps: [], unchanged: true } : { steps: [{ kind }] }),
});

function relyingOn(host: HostId, snapshot: AgentSnapshot): GuestId[] {
  const rooms = new Map([...hearings(snapshot)].map(([name, on]) => [name, freeMemory(on)]));
  return [...knownGuests(snapshot).values()].flatMap((known) => {
    const needsKib = (known.promise?.kind === "guest" ? promisedMemoryKib(known.promise) : undefined) ?? 0;
    const hasRoom = (candidate: HostId) => {
      const free = rooms.get(candidate);
      return free?.kind !== "known" || needsKib <= free.kib;
    };
    const { ready = [], unknown = [] } = failoverOf(known, snapshot) ?? {};
    const [first, ...others] = [...ready, ...unknown].filter(hasRoom);
    return first === host && others.length === 0 ? [known.guest] : [];
  });
}
