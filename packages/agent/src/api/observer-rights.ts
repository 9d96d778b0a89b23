import { RefusedRequest } from "./api-failure.ts";

/** Named one by one, so that a new answer is closed until it is known to hold no secret. The snapshot has definitions of guests, with their passwords. */
const open: ReadonlySet<string> = new Set([
  ...["status", "guests", "hosts", "networks", "claims", "promises", "peers"],
  ...["explain", "events", "policy", "members", "holds"],
]);

/** Of a request on the socket of `observer_group`. @throws RefusedRequest */
export function refuseObserver(method: string, [, noun = ""]: readonly string[]): void {
  if (method === "GET" && open.has(noun)) return;
  throw new RefusedRequest(
    403,
    "NOT_AUTHORISED",
    "this user may only look: that takes root, or a member of socket_group",
  );
}
