/**
 * Hosts that had a guest, were given up by the voters, and may still reach its disks. A new owner with a `disk_fence` keeps them out before it starts the
 * guest. They stand behind the run's name in the guest's register, so the next owner knows of them too should this one be lost before its first start.
 * An agent that does not know of them takes the whole text for a name.
 */
import { stateVersionOf, withStateVersion } from "../state-version.ts";
import type { ClaimValue, HostId } from "../types.ts";

/** One such host. As a newer incarnation it has nothing under way any more. */
export interface Unfenced {
  readonly host: HostId;
  readonly inc: number;
}

/** In no name of a host, and not in the `host/life/count` of a run. */
const mark = "\t";
/** So long may they be together: a voter tells of {@link guestsPerMessage} guests in one message. One is always kept. */
const lengthMax = 256;

/** The name of the run alone. */
export function runName(runId: string): string {
  const cut = runId.indexOf(mark);
  return cut < 0 ? runId : runId.slice(0, cut);
}

/** The hosts behind a run's name. */
export function unfencedOf(runId: string): readonly Unfenced[] {
  const [, ...hosts] = withStateVersion(runId, undefined).split(mark);
  return hosts.map((text) => {
    const cut = text.lastIndexOf("@");
    return { host: text.slice(0, cut), inc: Number(text.slice(cut + 1)) };
  });
}

/** The same run with these hosts behind its name. */
export function withUnfenced(runId: string, hosts: readonly Unfenced[]): string {
  const named = [runName(runId), ...hosts.map(({ host, inc }) => `${host}@${inc}`)].join(mark);
  return withStateVersion(named, stateVersionOf(runId));
}

/**
 * What a takeover leaves to be fenced: the owner so far, and those that it had not fenced. Undefined when they are too many for one claim.
 * @param remembers always, but for a mutant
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
  return asManyAsFit([...before.filter(isGone), ...owner.filter(({ host }) => host !== self)]);
}

/** All that several registers leave, each host as its newest incarnation. Undefined when they are too many for one claim. */
export function allUnfenced(left: readonly (readonly Unfenced[] | undefined)[]): readonly Unfenced[] | undefined {
  const hosts = new Map<HostId, Unfenced>();
  for (const one of left.flatMap((some) => some ?? []))
    if ((hosts.get(one.host)?.inc ?? 0) < one.inc) hosts.set(one.host, one);
  return left.includes(undefined) ? undefined : asManyAsFit([...hosts.values()]);
}

function asManyAsFit(hosts: readonly Unfenced[]): readonly Unfenced[] | undefined {
  return hosts.length > 1 && withUnfenced("", hosts).length > lengthMax ? undefined : hosts;
}
