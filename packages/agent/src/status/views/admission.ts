import { isCordoned, isDraining } from "@berth/claims";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { Reachability } from "./reachability.ts";

/**
 * Whether a host is draining or cordoned: this host by its own state, another by its last advert. Undefined if there is
 * no advert.
 */
export function admissionOf({ self, advert }: Reachability, snapshot: AgentSnapshot) {
  if (self) return { draining: snapshot.draining, cordoned: snapshot.claims.cordoned === true };
  return advert && { draining: isDraining(advert), cordoned: isCordoned(advert) };
}
