/** Joins this host's guests and networks with their promises. Guests of an unreachable hypervisor are `unknown`. */
import { existsSync } from "node:fs";
import type { HostObservation } from "@berth/agent/converge/converge";
import {
  type EnvironmentPromise,
  type GuestType,
  hypervisorOf,
  type ObservedDomain,
  type ObservedNetwork,
} from "@berth/model";
import { readHostConfig } from "../core/host-config.ts";
import type { HostOptions } from "../core/options.ts";
import type { Session } from "../core/session.ts";
import type { Unreachable } from "../output/envelope.ts";
import { readPolicy } from "../policy/policy-source.ts";

export interface HostRow<Observed> {
  readonly name: string;
  readonly type: GuestType;
  /** The hypervisor's connection URI; absent if none is configured. */
  readonly uri?: string;
  /** Absent if the hypervisor reported nothing with this name. */
  readonly observed?: Observed;
  /** The error message if the hypervisor is unreachable. */
  readonly unknown?: string;
  readonly promise?: EnvironmentPromise;
  /** Time of the observation, RFC 3339 in UTC. */
  readonly seenAt: string;
  readonly ageSeconds: number;
}

export type GuestRow = HostRow<ObservedDomain>;
export type NetworkRow = HostRow<ObservedNetwork>;

export interface HostView {
  readonly guests: readonly GuestRow[];
  readonly networks: readonly NetworkRow[];
  readonly unreachable: readonly Unreachable[];
}

/** Queries every hypervisor that policy or the configuration names, or the `kvm` hypervisor if neither names any. */
export async function readHostView(
  files: readonly string[],
  options: HostOptions,
  session: Session,
): Promise<HostView> {
  const { BerthHost } = await import("@berth/agent/converge/converge");
  const { typesToQuery } = await import("@berth/runtime/config/berth-config");
  const config = await readHostConfig(options, session);
  const hasPolicy = files.length > 0 || existsSync(config.policyPath);
  const promises = hasPolicy ? (await readPolicy(files, options, session)).promises : [];
  const promised = new Set(promises.map(({ type }) => hypervisorOf(type)));
  await using host = new BerthHost({ config });
  const groups = byUri(await host.observations(typesToQuery(config, promised)));
  const seenAtMs = session.terminal.nowMs();
  const time = (): Time => ({
    seenAt: new Date(seenAtMs).toISOString(),
    ageSeconds: Math.floor((session.terminal.nowMs() - seenAtMs) / 1000),
  });
  return {
    guests: groups.flatMap((group) => rows(group, domainsOf(group), served(group, promises, "guest"), time())),
    networks: groups.flatMap((group) => rows(group, networksOf(group), served(group, promises, "network"), time())),
    unreachable: groups.flatMap((group) => unreachable(group, session.host)),
  };
}

type Time = Pick<HostRow<unknown>, "seenAt" | "ageSeconds">;

interface ObservationGroup {
  readonly types: readonly GuestType[];
  readonly observed: HostObservation;
}

/** Types with the same URI share their guests, so the first observation represents the group. */
function byUri(observations: readonly HostObservation[]): ObservationGroup[] {
  const groups = Map.groupBy(observations, (observed) => observed.uri ?? observed.type);
  return [...groups.values()].flatMap((group) => {
    const [first] = group;
    return first === undefined ? [] : [{ types: group.map(({ type }) => type), observed: first }];
  });
}

function served(
  { types }: ObservationGroup,
  promises: readonly EnvironmentPromise[],
  kind: EnvironmentPromise["kind"],
) {
  return promises.filter((promise) => promise.kind === kind && types.includes(hypervisorOf(promise.type)));
}

function domainsOf({ observed }: ObservationGroup): readonly ObservedDomain[] {
  return "observation" in observed ? observed.observation.domains : [];
}

function networksOf({ observed }: ObservationGroup): readonly ObservedNetwork[] {
  return "observation" in observed ? observed.observation.networks : [];
}

function unreachable({ types, observed }: ObservationGroup, host: string): Unreachable[] {
  if (!("error" in observed)) return [];
  const { uri, error } = observed;
  return [{ host, type: types.join(", "), ...(uri === undefined ? {} : { uri }), reason: error.message }];
}

function rows<Observed extends { readonly name: string }>(
  { types, observed }: ObservationGroup,
  found: readonly Observed[],
  promises: readonly EnvironmentPromise[],
  time: Time,
): HostRow<Observed>[] {
  const byName = new Map(found.map((one) => [one.name, one]));
  const promiseByName = new Map(promises.map((promise) => [promise.name, promise]));
  const names = [...new Set([...promiseByName.keys(), ...byName.keys()])].sort();
  const unknown = "error" in observed ? { unknown: observed.error.message } : {};
  return names.map((name) => {
    const [one, promise] = [byName.get(name), promiseByName.get(name)];
    return {
      name,
      type: promise === undefined ? (types[0] ?? "kvm") : hypervisorOf(promise.type),
      ...(observed.uri === undefined ? {} : { uri: observed.uri }),
      ...(one === undefined ? {} : { observed: one }),
      ...unknown,
      ...(promise === undefined ? {} : { promise }),
      ...time,
    };
  });
}
