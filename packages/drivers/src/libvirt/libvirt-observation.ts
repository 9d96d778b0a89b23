import type { DomainCause, ObservedDomain, ObservedNetwork } from "@berth/model";
import type { Connection, Domain, Network } from "node-libvirt";
import { type DomainWithState, readDomainStates } from "./domain-states.ts";
import type { HaltedGuests } from "./halted-guests.ts";
import { isDaemonError, isLibvirtCode } from "./libvirt-failure.ts";

export interface LibvirtObservation {
  readonly domains: readonly ObservedDomain[];
  readonly networks: readonly ObservedNetwork[];
  readonly domainHandles: ReadonlyMap<string, Domain>;
  readonly networkHandles: ReadonlyMap<string, Network>;
  readonly uuids: ReadonlySet<string>;
}

const unknownSize = { current: 0, maximum: 0 };

/** Takes a constant number of calls: one for the states, and one filtered list for each flag. */
export async function observeConnection(connection: Connection, halts: HaltedGuests): Promise<LibvirtObservation> {
  const { domains } = connection;
  const [stats, persistent, autostart, managedSave, found] = await Promise.all([
    readDomainStates(connection),
    domains.list({ persistent: true }),
    domains.list({ autostart: true }),
    domains.list({ managedSave: true }),
    observeNetworks(connection),
  ]);
  const flags = {
    persistent: uuids(persistent),
    autostart: uuids(autostart),
    managedSave: uuids(managedSave),
    halted: await halts.among(stats),
  };
  return {
    ...found,
    domains: stats.map((entry) => observedDomain(entry, flags)),
    domainHandles: new Map(stats.map(({ domain }) => [domain.name, domain])),
    uuids: uuids([...stats.map(({ domain }) => domain), ...found.networks]),
  };
}

export async function observeNetworks({
  networks,
}: Connection): Promise<Pick<LibvirtObservation, "networks" | "networkHandles">> {
  const [all, active, persistent, autostart] = await Promise.all([
    networks.list(),
    networks.list({ active: true }).then(uuids),
    networks.list({ persistent: true }).then(uuids),
    networks.list({ autostart: true }).then(uuids),
  ]);
  return {
    networks: all.map(({ name, uuid }) => ({
      name,
      uuid,
      active: active.has(uuid),
      persistent: persistent.has(uuid),
      autostart: autostart.has(uuid),
    })),
    networkHandles: new Map(all.map((network) => [network.name, network])),
  };
}

/** Locks no other domain. Returns undefined if libvirt has no domain of this name. */
export async function observeDomain({ domains }: Connection, name: string): Promise<ObservedDomain | undefined> {
  try {
    const domain = await domains.lookupByName(name);
    const setOf = (isSet: boolean) => uuids(isSet ? [domain] : []);
    const [state, persistent, autostart, managedSave] = await Promise.all([
      domains.state(domain),
      domains.isPersistent(domain).then(setOf),
      domains.autostart(domain).then(setOf),
      domains.hasManagedSave(domain).then(setOf),
    ]);
    return observedDomain({ domain, state }, { persistent, autostart, managedSave, halted: new Set() });
  } catch (error) {
    if (isLibvirtCode(error, "VIR_ERR_NO_DOMAIN")) return undefined;
    throw error;
  }
}

/** Takes all fields but the state from `earlier`. Returns undefined if a domain has appeared since then. */
export async function observeStates(
  stats: readonly DomainWithState[],
  earlier: ReadonlyMap<string, ObservedDomain>,
  halts: HaltedGuests,
): Promise<{ readonly domains: readonly ObservedDomain[]; readonly handles: ReadonlyMap<string, Domain> } | undefined> {
  const halted = await halts.among(stats);
  const observed: ObservedDomain[] = [];
  for (const { domain, state } of stats) {
    const before = earlier.get(domain.name);
    if (before?.uuid !== domain.uuid) return undefined;
    const { run: _run, cause: _cause, unknownReason: _reason, ...rest } = before;
    observed.push({
      ...rest,
      ...stateOf(state),
      ...causeOf(state, halted.has(domain.uuid)),
      ...runOf(domain),
    });
  }
  return { domains: observed, handles: new Map(stats.map(({ domain }) => [domain.name, domain])) };
}

/** `no-state` is also reported for a state that is newer than this client. */
function stateOf(reported: DomainWithState["state"]): Pick<ObservedDomain, "state" | "unknownReason"> {
  if (reported !== undefined && reported.state !== "no-state") return { state: reported.state };
  return {
    state: "unknown",
    unknownReason: "libvirt reports no state for it, or a state that this release does not know",
  };
}

/** Maps libvirt's state and reason to a cause, for the reasons that affect how Berth reacts. */
const causes: Readonly<Partial<Record<string, Readonly<Partial<Record<string, DomainCause>>>>>> = {
  paused: {
    "io-error": "io-error",
    watchdog: "watchdog",
    crashed: "crashed",
    migration: "job",
    save: "job",
    dump: "job",
    snapshot: "job",
    postcopy: "job",
  },
  shutoff: { crashed: "crashed", destroyed: "destroyed", saved: "saved", shutdown: "shutdown" },
  crashed: { unknown: "crashed", panicked: "crashed" },
};

function causeOf(state: DomainWithState["state"], isHalted: boolean): { readonly cause?: DomainCause } {
  if (isHalted) return { cause: "halted" };
  const cause = state === undefined ? undefined : causes[state.state]?.[state.reason];
  return cause === undefined ? {} : { cause };
}

/** Returns libvirt's ID of a running domain as `run`. The ID is -1 for a domain that is off (virDomainGetID). */
function runOf({ id }: Domain): { readonly run?: number } {
  return id < 0 ? {} : { run: id };
}

function uuids(handles: readonly { readonly uuid: string }[]): ReadonlySet<string> {
  return new Set(handles.map(({ uuid }) => uuid));
}

export async function withSizes(
  { domains }: Connection,
  { domains: observed, domainHandles }: LibvirtObservation,
): Promise<readonly ObservedDomain[]> {
  return Promise.all(
    observed.map(async (domain) => {
      const handle = domainHandles.get(domain.name);
      if (handle === undefined) return domain;
      try {
        const { vcpus, memoryKib, memoryMaximumKib } = await domains.info(handle);
        const memory = { current: memoryKib, maximum: memoryMaximumKib };
        return { ...domain, vcpus: { current: vcpus, maximum: vcpus }, memoryKib: memory };
      } catch (error) {
        if (isDaemonError(error)) return domain;
        throw error;
      }
    }),
  );
}

function observedDomain(
  { domain, state }: DomainWithState,
  flags: Readonly<Record<"persistent" | "autostart" | "managedSave" | "halted", ReadonlySet<string>>>,
): ObservedDomain {
  return {
    name: domain.name,
    uuid: domain.uuid,
    ...stateOf(state),
    persistent: flags.persistent.has(domain.uuid),
    autostart: flags.autostart.has(domain.uuid),
    managedSave: flags.managedSave.has(domain.uuid),
    vcpus: unknownSize,
    memoryKib: unknownSize,
    ...causeOf(state, flags.halted.has(domain.uuid)),
    ...runOf(domain),
  };
}

/** The fingerprint lets some changes without an event still invalidate the domain's cached XML. */
export function fingerprintOf(domain: ObservedDomain | undefined): string {
  if (domain === undefined) return "";
  return `${domain.state} ${domain.persistent} ${domain.run ?? ""}`;
}
