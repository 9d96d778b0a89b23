import type { ExtendedHost } from "../base/host.ts";
import type { HostId } from "../base/types.ts";

export interface FenceRefusal {
  readonly why: string;
  readonly remedy: string;
}

/** Why an operator on `self` must not declare `host` dead, as far as lease extensions show. */
export function fenceRefusal(
  extended: readonly ExtendedHost[] | undefined,
  self: HostId,
  host: HostId,
): FenceRefusal | undefined {
  if (host === self) return undefined;
  const voters = extended?.find((each) => each.host === host)?.by;
  if (voters !== undefined)
    return {
      why: `${host} keeps its lease over UDP at ${voters.join(", ")}: it is not dead, and its guests may be running`,
      remedy: `Allow TCP on the agent's port of ${host}, and check its agent. If ${host} has just failed, try again in a few seconds.`,
    };
  if (extended?.some((each) => each.host === self) !== true) return undefined;
  return {
    why: `${self} keeps its lease over UDP, but its connections to the voters fail: it cannot tell whether ${host} is dead`,
    remedy: `Allow TCP on the agent's port of ${self}, or run the command on another host.`,
  };
}
