import { reasonOf } from "@berth/runtime/agent-error";

/** What the system says when it does not let a program listen, for a person; the library's own text names its settings. */
const reasons: readonly (readonly [sign: RegExp, reason: string])[] = [
  [/EADDRINUSE/, "another program has this port"],
  [/EADDRNOTAVAIL/, "this host has no such address"],
  [/EACCES/, "ports below 1024 are for root"],
];

/** Why a host cannot listen for its peers. */
export function listenFault(error: unknown): string {
  const reason = reasonOf(error);
  return reasons.find(([sign]) => sign.test(reason))?.[1] ?? reason;
}
