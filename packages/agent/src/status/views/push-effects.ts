import type { HostId, PlacementSnapshot } from "@berth/claims";
import { placementKey } from "@berth/host-policy/placement-key";
import { changeKey, type PromiseChange, promiseChanges } from "@berth/host-policy/rollout/promise-changes";
import { type EnvironmentPromise, isManagedType, redactJson } from "@berth/model";
import type { GuestItem } from "../items/status-items.ts";

export interface PushEffect {
  readonly kind: EnvironmentPromise["kind"];
  readonly name: string;
  /** Null means whichever host has the guest or network. */
  readonly host: HostId | null;
  /**
   * `misplace`: the guest keeps running outside its class. `unprotect`: it keeps running without failover. `change`: the
   * definition of a running guest changes. `undo`: the push takes back a change that its files do not know of.
   * `keep`: the guest stays on a disk that a restore or a move has given it, although the policy names another.
   */
  readonly effect: "stop" | "pause" | "delete" | "move" | "misplace" | "unprotect" | "change" | "undo" | "keep";
  readonly reason: string;
}

export interface HostPromises {
  readonly promises: readonly EnvironmentPromise[];
  readonly guarded: readonly EnvironmentPromise[];
}

export interface PushSources {
  readonly self: HostId;
  /** The trial host, if only that host receives the policy. */
  readonly first?: HostId | undefined;
  /** The new policy as evaluated for each host: exactly for `self`, by name and advertised classes for the others. */
  readonly next: ReadonlyMap<HostId, HostPromises>;
  /** The policy in force, evaluated like `next`. A host for which that fails is missing. */
  readonly before: ReadonlyMap<HostId, HostPromises>;
  /** The policy in force on `self`. */
  readonly current: readonly EnvironmentPromise[];
  readonly guests: readonly Pick<GuestItem, "name" | "host" | "state" | "promised" | "protected">[];
  readonly placement: PlacementSnapshot;
  /** The changes of disks that will not happen. */
  readonly kept?: readonly PromiseChange[];
}

type Verdict = Pick<PushEffect, "effect" | "reason">;

const endings: Readonly<Partial<Record<EnvironmentPromise["state"], Verdict>>> = {
  down: { effect: "stop", reason: "promised down" },
  delete: { effect: "delete", reason: "promised delete" },
  suspended: { effect: "pause", reason: "promised suspended" },
};

export function pushEffects(sources: PushSources): readonly PushEffect[] {
  const placed = placedEffects(sources);
  const kept = (sources.kept ?? []).map(
    ({ kind, name, text }) => ({ kind, name, host: null, effect: "keep", reason: text }) as const,
  );
  return [...placed, ...unplacedEffects(sources, placed), ...definitionEffects(sources), ...kept];
}

/** The agent may have hidden the secrets of the policy in force, which must not count as a change. */
function withoutSecrets(promises: readonly EnvironmentPromise[]): readonly EnvironmentPromise[] {
  return JSON.parse(redactJson(JSON.stringify(promises)));
}

function definitionEffects({ first, next, before, current, guests, kept = [] }: PushSources): readonly PushEffect[] {
  const keptKeys = new Set(kept.map(changeKey));
  return [...next].flatMap(([host, { promises }]) => {
    if (first !== undefined && host !== first) return [];
    const running = new Set(
      guests.flatMap((guest) => (guest.host === host && guest.state !== "off" ? guest.name : [])),
    );
    const applied = promises.filter(
      ({ kind, name, action }) => kind === "guest" && running.has(name) && action.policy === "fix",
    );
    const evaluated = before.get(host)?.promises;
    const changes = (
      evaluated ? promiseChanges(evaluated, applied) : promiseChanges(withoutSecrets(current), withoutSecrets(applied))
    ).filter((change) => change.isDefinition && !keptKeys.has(changeKey(change)));
    return [...Map.groupBy(changes, ({ name }) => name)].map(
      ([name, own]): PushEffect => ({
        kind: "guest",
        name,
        host,
        effect: "change",
        reason: own.map(({ text }) => text).join("; "),
      }),
    );
  });
}

/** A guest in an unknown state counts as running. */
function placedEffects(sources: PushSources): readonly PushEffect[] {
  const { self, first, next, guests, placement } = sources;
  const byHost = new Map([...next].map(([host, { promises }]) => [host, guestsByName(promises)]));
  const anywhere = guestsByName([...next.values()].flatMap(({ promises, guarded }) => [...promises, ...guarded]));
  const knownKeys = new Set(placement.guests.map((guest) => guest.placementKey));
  const advertised = new Map(placement.hosts.map(({ host, matches }) => [host, matches]));
  // Other hosts advertise only the classes that the policy in force uses.
  const holds = (host: HostId, name: string) => {
    const promise = byHost.get(host)?.get(name);
    if (promise === undefined) return false;
    const key = placementKey(promise.hostClass);
    const matches = host !== self && knownKeys.has(key) ? advertised.get(host) : undefined;
    return matches?.has(key) ?? promise.hostHolds;
  };
  const verdictOf = (guest: PushSources["guests"][number], host: HostId): Verdict | undefined => {
    const promise = byHost.get(host)?.get(guest.name);
    if (promise !== undefined && promise.action.policy !== "fix") return undefined;
    if (promise?.state === "delete") return endings.delete;
    if (guest.state === "off") return undefined;
    if (promise === undefined) {
      if (!guest.protected || anywhere.has(guest.name)) return undefined;
      const unless = host === self ? "" : `, unless a class that only ${host} knows promises it`;
      return { effect: "unprotect", reason: `no longer promised: it keeps running without failover${unless}` };
    }
    if (promise.state === "suspended" && guest.state === "paused") return undefined;
    const ending = endings[promise.state];
    if (ending !== undefined || isManagedType(promise.type) || holds(host, guest.name)) return ending;
    const others = [...next.keys()].filter((other) => holds(other, guest.name));
    return others.length > 0
      ? { effect: "move", reason: `class ${promise.hostClass} is defined on ${others.join(", ")}` }
      : {
          effect: "misplace",
          reason: `no host is known to have class ${promise.hostClass}: the guest stays where it is unless a host has the class`,
        };
  };
  return guests.flatMap((guest) => {
    const { name, host } = guest;
    if (host === null || (first !== undefined && host !== first)) return [];
    const verdict = verdictOf(guest, host);
    return verdict === undefined ? [] : [{ kind: "guest", name, host, ...verdict } as const];
  });
}

/** Hosts do not report networks, stopped guests or guests outside the policy, so these effects are inferred. */
function unplacedEffects({ first, next, current, guests }: PushSources, listed: readonly PushEffect[]) {
  const keyOf = ({ kind, name }: Pick<PushEffect, "kind" | "name">) => `${kind} ${name}`;
  const before = new Map(current.map((promise) => [keyOf(promise), promise]));
  const known = new Set(guests.map(({ name }) => name));
  const seen = new Set(listed.map(keyOf));
  const effects: PushEffect[] = [];
  for (const [host, { promises }] of next) {
    if (first !== undefined && host !== first) continue;
    for (const promise of promises) {
      const { kind, name, state, hostClass, action } = promise;
      const was = before.get(keyOf(promise));
      if (action.policy !== "fix" || seen.has(keyOf(promise))) continue;
      const ends = state === "delete" || (state === "down" && (kind === "network" || !known.has(name)));
      const ending = ends && was?.state !== state ? endings[state] : undefined;
      if (ending !== undefined) {
        seen.add(keyOf(promise));
        effects.push({ kind, name, host: first ?? null, ...ending });
      } else if (
        kind === "network" &&
        !ends &&
        !promise.hostHolds &&
        was !== undefined &&
        was.hostClass !== hostClass
      ) {
        effects.push({ kind, name, host, effect: "stop", reason: `${host} is not known to have class ${hostClass}` });
      }
    }
  }
  return effects;
}

function guestsByName(promises: readonly EnvironmentPromise[]): ReadonlyMap<string, EnvironmentPromise> {
  return new Map(promises.filter(({ kind }) => kind === "guest").map((promise) => [promise.name, promise]));
}
