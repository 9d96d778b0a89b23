import { decodeHostAdvert } from "@berth/claims";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { Reachability } from "./reachability.ts";

/** Another host is judged by its last advert. Returns undefined if there is none. */
export function admissionOf({ self, advert }: Reachability, snapshot: AgentSnapshot) {
  if (self) return { draining: snapshot.draining, cordoned: snapshot.claims.cordoned === true };
  const report = advert && decodeHostAdvert(advert);
  return report && { draining: report.isDraining, cordoned: report.isCordoned };
}
