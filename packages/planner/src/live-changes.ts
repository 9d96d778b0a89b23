/**
 * Decides which definition changes are attempted live on a running guest or network, and which stay pending.
 *
 * Each change is attempted once, in the convergence run that makes it. An accepted change counts as done, however the
 * hypervisor then reports it. A rejected change waits for the next start, with the hypervisor's reason, unless the
 * operator repeats its command.
 */
import { type Difference, editDefinition, type XmlElement } from "@berth/domain-xml";
import { withheldChange } from "./applied-definition.ts";
import { describeDifference } from "./difference-text.ts";

export interface LiveRequest {
  /** The definition with which the guest or network was started. */
  readonly from: XmlElement;
  /** The persistent definition before this convergence run. */
  readonly last: XmlElement;
  readonly to: XmlElement;
  readonly active: XmlElement;
  /** Live changes that were already attempted without success, each with the reason. */
  readonly tried: Readonly<Record<string, string>>;
}

export interface LiveChange {
  readonly what: string;
  /** A key that depends only on the desired values, not on the current ones. */
  readonly name: string;
  readonly differences: readonly Difference[];
}

export interface LiveWork<Call> {
  readonly attempts: readonly { readonly change: LiveChange; readonly call: Call }[];
  readonly deferred: readonly { readonly change: LiveChange; readonly why: string }[];
}

/**
 * Splits the outstanding changes into those to attempt and those that stay pending.
 * @param callFor returns the call that makes a change toward a definition, the reason why there is none, or `met` if the
 * live definition already satisfies the change
 */
export function liveWork<Call extends object>(
  { from, last, to, active, tried }: LiveRequest,
  callFor: (change: LiveChange, wanted: XmlElement) => Call | string,
): LiveWork<Call> {
  const since = (before: XmlElement) =>
    changesOf(editDefinition({ from: before, to, onto: active, stated: undefined }, "running").differences);
  const fresh = new Map(since(last).map((change) => [change.name, change]));
  const all = new Map([...since(from).map((change) => [change.name, change] as const), ...fresh]);
  // A change that had to wait for another, which policy has now withdrawn, was never attempted.
  const hasWaited = (change: LiveChange) => {
    const call = callFor(change, last);
    return typeof call === "string" && call !== "met";
  };
  const attempts: { change: LiveChange; call: Call }[] = [];
  const deferred: { change: LiveChange; why: string }[] = [];
  for (const change of all.values()) {
    const call = callFor(change, to);
    if (call === "met") continue;
    const why = typeof call === "string" ? call : tried[change.name];
    const isWithheld = why === withheldChange;
    if (why !== undefined && !isWithheld) deferred.push({ change, why });
    else if (typeof call !== "string" && (isWithheld || fresh.has(change.name) || hasWaited(change)))
      attempts.push({ change, call });
  }
  return { attempts, deferred };
}

/** Groups differences into changes: those of one device or entry, and those that one call applies together. */
function changesOf(differences: readonly Difference[]): readonly LiveChange[] {
  const changes = new Map<object | string, Difference[]>();
  for (const difference of differences) {
    const { part, path } = difference;
    const key = part ?? (path.startsWith("iothread") ? "iothreads" : path);
    changes.set(key, [...(changes.get(key) ?? []), difference]);
  }
  return [...changes.values()].map((change) => ({
    what: change.map(describeDifference).join("; "),
    name: change.map(({ path, wanted = "" }) => `${path}: ${wanted}`).join("; "),
    differences: change,
  }));
}
