import { isCordoned, isDraining } from "@berth/claims";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { Reachability } from "./reachability.ts";

/** Another host is judged by its last advert. Returns undefined if there is none. */
export function admissionOf({ self, advert }: Reachability, snapshot: AgentSnapshot) {
  if (self) return { draining: snapshot.draining, cordoned: snapshot.claims.cordoned === true };
  return advert && { draining: isDraining(advert), cordoned: isCordoned(advert) };
}
