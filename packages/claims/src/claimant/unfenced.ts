/**
 * Unfenced hosts: former owners that the voters have fenced but that may still reach the guest's disks. With
 * `disk_fence`, a new owner cuts them off before it starts the guest. They are listed in the guest's register, so the
 * next owner learns of them if this one fails before its first start.
 */

import type { HostId } from "../base/types.ts";
import type { RegisterValue } from "../formats/registers.ts";
import { encodeRunId, noRun, type Unfenced } from "../formats/run-id.ts";
import type { Rules } from "../rules/rules.ts";

/** Limits the encoded list, because a reply carries {@link guestsPerMessage} guests. One host is always allowed. */
const lengthMax = 256;

/**
 * Returns the hosts left to fence after a failover: the previous owner, and the hosts that it had not fenced. Undefined
 * if they do not fit into one claim.
 */
export function unfencedAfter(
  current: RegisterValue | undefined,
  self: HostId,
  rules: Rules,
): readonly Unfenced[] | undefined {
  if (current === undefined) return [];
  const power = rules.guard.needsPowerOff(current.run.guard) && { needsPowerOff: true as const };
  const owner = current.owner === null ? [] : [{ host: current.owner, inc: current.inc, ...power }];
  const isGone = ({ host }: Unfenced) => host !== self && host !== current.owner;
  const before = rules.remembersUnfenced() ? current.run.unfenced : [];
  return ifWithinLimit([...before.filter(isGone), ...owner.filter(({ host }) => host !== self)]);
}

/** Keeps each host's newest incarnation. Undefined if the hosts do not fit into one claim. */
export function allUnfenced(lists: readonly (readonly Unfenced[] | undefined)[]): readonly Unfenced[] | undefined {
  const hosts = new Map<HostId, Unfenced>();
  for (const entry of lists.flatMap((list) => list ?? []))
    if ((hosts.get(entry.host)?.inc ?? 0) < entry.inc + (entry.needsPowerOff ? 1 : 0)) hosts.set(entry.host, entry);
  return lists.includes(undefined) ? undefined : ifWithinLimit([...hosts.values()]);
}

function ifWithinLimit(hosts: readonly Unfenced[]): readonly Unfenced[] | undefined {
  return hosts.length > 1 && encodeRunId({ run: { ...noRun, unfenced: hosts } }).length > lengthMax ? undefined : hosts;
}
