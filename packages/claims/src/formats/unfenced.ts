/**
 * Unfenced hosts: former owners that the voters have fenced but that may still reach the guest's disks. With
 * `disk_fence`, a new owner cuts them off before it starts the guest. They are appended to the run id in the guest's
 * register, so the next owner learns of them if this one fails before its first start. An agent that does not know this
 * format treats the whole string as the run id.
 */

import { stateVersionOf, withStateVersion } from "../base/state-version.ts";
import type { ClaimValue, HostId } from "../base/types.ts";
import { withoutStop } from "./stop-field.ts";

/** A former owner that may still reach the disks. Its newer incarnations have no I/O of the old one in flight. */
export interface Unfenced {
  readonly host: HostId;
  readonly inc: number;
}

/** Occurs neither in host ids nor in the `host/life/count` of a run. */
const separator = "\t";
/** Limits the encoded list, because a reply carries {@link guestsPerMessage} guests. One host is always allowed. */
const lengthMax = 256;

export function runName(runId: string): string {
  const cut = runId.indexOf(separator);
  return cut < 0 ? runId : runId.slice(0, cut);
}

export function unfencedOf(runId: string): readonly Unfenced[] {
  const [, ...hosts] = withStateVersion(withoutStop(runId), undefined).split(separator);
  return hosts.map((text) => {
    const cut = text.lastIndexOf("@");
    return { host: text.slice(0, cut), inc: Number(text.slice(cut + 1)) };
  });
}

export function withUnfenced(runId: string, hosts: readonly Unfenced[]): string {
  const named = [runName(runId), ...hosts.map(({ host, inc }) => `${host}@${inc}`)].join(separator);
  return withStateVersion(named, stateVersionOf(runId));
}

/**
 * Returns the hosts left to fence after a failover: the previous owner, and the hosts that it had not fenced. Undefined
 * if they do not fit into one claim.
 * @param remembers false only in a mutant
 */
export function unfencedAfter(
  current: ClaimValue | undefined,
  self: HostId,
  remembers: boolean,
): readonly Unfenced[] | undefined {
  if (current === undefined) return [];
  const owner = current.owner === null ? [] : [{ host: current.owner, inc: current.inc }];
  const isGone = ({ host }: Unfenced) => host !== self && host !== current.owner;
  const before = remembers ? unfencedOf(current.runId) : [];
  return ifWithinLimit([...before.filter(isGone), ...owner.filter(({ host }) => host !== self)]);
}

/** Keeps each host's newest incarnation. Undefined if the hosts do not fit into one claim. */
export function allUnfenced(lists: readonly (readonly Unfenced[] | undefined)[]): readonly Unfenced[] | undefined {
  const hosts = new Map<HostId, Unfenced>();
  for (const entry of lists.flatMap((list) => list ?? []))
    if ((hosts.get(entry.host)?.inc ?? 0) < entry.inc) hosts.set(entry.host, entry);
  return lists.includes(undefined) ? undefined : ifWithinLimit([...hosts.values()]);
}

function ifWithinLimit(hosts: readonly Unfenced[]): readonly Unfenced[] | undefined {
  return hosts.length > 1 && withUnfenced("", hosts).length > lengthMax ? undefined : hosts;
}
