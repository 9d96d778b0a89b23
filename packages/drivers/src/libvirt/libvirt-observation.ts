import type { DomainCause, ObservedDomain, ObservedNetwork } from "@berth/model";
import type { Connection, Domain, Network } from "node-libvirt";
import { type DomainWithState, readDomainStates } from "./domain-states.ts";
import type { HaltedGuests } from "./halted-guests.ts";
import { isDaemonError } from "./libvirt-failure.ts";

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
  const { domains, networks } = connection;
  const [stats, persistent, autostart, managedSave, allNetworks, activeNetworks, persistentNetworks, autoNetworks] =
    await Promise.all([
      readDomainStates(connection),
      domains.list({ persistent: true }),
      domains.list({ autostart: true }),
      domains.list({ managedSave: true }),
      networks.list(),
      networks.list({ active: true }),
      networks.list({ persistent: true }),
      networks.list({ autostart: true }),
    ]);
  const flags = {
    persistent: uuids(persistent),
    autostart: uuids(autostart),
    managedSave: uuids(managedSave),
    halted: await halts.among(stats),
  };
  const networkFlags = {
    active: uuids(activeNetworks),
    persistent: uuids(persistentNetworks),
    autostart: uuids(autoNetworks),
  };
  return {
    domains: stats.map((entry) => observedDomain(entry, flags)),
    networks: allNetworks.map(({ name, uuid }) => ({
      name,
      uuid,
      active: networkFlags.active.has(uuid),
      persistent: networkFlags.persistent.has(uuid),
      autostart: networkFlags.autostart.has(uuid),
    })),
    domainHandles: new Map(stats.map(({ domain }) => [domain.name, domain])),
    networkHandles: new Map(allNetworks.map((network) => [network.name, network])),
    uuids: new Set([...stats.map(({ domain }) => domain.uuid), ...allNetworks.map(({ uuid }) => uuid)]),
  };
}

/** Takes all fields but the state from `earlier`. Returns undefined if a domain has appeared since then. */
export async function observeStates(
  connection: Connection,
  earlier: ReadonlyMap<string, ObservedDomain>,
  halts: HaltedGuests,
): Promise<{ readonly domains: readonly ObservedDomain[]; readonly handles: ReadonlyMap<string, Domain> } | undefined> {
  const stats = await readDomainStates(connection);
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
