/**
 * Only the entries of a network's lists change live. Other changes need a restart, which would disconnect the guests.
 *
 * Each convergence run compares the entries with those that the network really has, so no attempt is remembered. An
 * entry that someone has added only to the active network stays, unless it excludes a wanted one.
 */
import {
  attributeOf,
  childNamed,
  childrenNamed,
  entryKey,
  isDhcpEntry,
  isIpv6,
  isRouted,
  isSameIp,
  type NetworkEntry,
  networkEntries,
  parseXml,
  sameAttribute,
  selectorOf,
  withoutEntries,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import { describeDifference } from "./difference-text.ts";
import { liveWork } from "./live-changes.ts";
import { areRivals, entryText, type NetworkUpdate, orderUpdates } from "./network-updates.ts";
import type { PendingChange, PlanFailure } from "./plan-types.ts";
import type { NetworkStep } from "./step.ts";

/** The definitions of one network as XML. `LiveRequest` explains each field. */
export interface NetworkRunningRequest {
  readonly network: string;
  readonly from: string;
  readonly last: string;
  readonly to: string;
  readonly active: string;
  /** The definition as the policy states it. */
  readonly stated: XmlElement;
}

export interface NetworkRunningWork {
  readonly steps: readonly NetworkStep[];
  readonly pending: readonly PendingChange[];
  readonly unmet?: PlanFailure;
}

interface Definitions {
  readonly from: XmlElement;
  readonly last: XmlElement;
  readonly to: XmlElement;
  readonly active: XmlElement;
}

/** Plans an active network's live changes. Plans nothing if a definition cannot be parsed. */
export function networkRunningWork(request: NetworkRunningRequest): NetworkRunningWork {
  const [from, last, to, active] = [request.from, request.last, request.to, request.active].map((xml) => parseXml(xml));
  if (from?.ok !== true || last?.ok !== true || to?.ok !== true || active?.ok !== true)
    return { steps: [], pending: [] };
  const roots = { from: from.root, last: last.root, to: to.root, active: active.root };
  const liveEntries = (root: XmlElement) => networkEntries(root).filter((entry) => canChangeLive(entry, roots));
  const rest = (root: XmlElement) => withoutEntries(root, liveEntries(root));
  const { deferred } = liveWork(
    { from: rest(roots.from), last: rest(roots.last), to: rest(roots.to), active: rest(roots.active), tried: {} },
    () => "guests on the network would lose it",
  );
  const pending = deferred.map(({ change: { what }, why }): PendingChange => ({ what, why, tag: "network cut" }));
  const steps: NetworkStep[] = [];
  const refusals: string[] = [];
  const present = liveEntries(roots.active);
  const { added, removed } = changedEntries(roots, liveEntries(roots.to), present, networkEntries(request.stated));
  for (const list of new Set([...added, ...removed].map(listOf))) {
    const own = (entries: readonly NetworkEntry[]) => entries.filter((entry) => listOf(entry) === list);
    const updates = orderUpdates({ present: own(present), added: own(added), removed: own(removed) });
    if (typeof updates !== "string") {
      steps.push(...updates.map((update) => stepOf(request.network, update, roots.active)));
      continue;
    }
    refusals.push(updates);
    const changes = [
      ...own(added).map((entry) => ({ added: entry })),
      ...own(removed).map((entry) => ({ removed: entry })),
    ];
    for (const change of changes) pending.push({ what: describe(change), why: updates, tag: "network cut" });
  }
  if (refusals.length === 0) return { steps, pending };
  const message = `Network ${request.network} cannot get its entries while it is active: ${refusals.join("; ")}. Promise it "down" and then "create", which disconnects its guests.`;
  return { steps, pending, unmet: { code: "NETWORK_NEEDS_RESTART", message } };
}

/** Ranges and hosts form one list, because libvirt serves DHCP on only one address of each family. */
function listOf(entry: NetworkEntry): string {
  return isDhcpEntry(entry) ? "dhcp" : entry.section;
}

function changedEntries(
  { from, last }: Definitions,
  wanted: readonly NetworkEntry[],
  present: readonly NetworkEntry[],
  stated: readonly NetworkEntry[],
) {
  const keysOf = (entries: readonly NetworkEntry[]) => new Set(entries.map(entryKey));
  const [wantedKeys, presentKeys] = [keysOf(wanted), keysOf(present)];
  const earlierKeys = [from, last].map((root) => keysOf(networkEntries(root)));
  const isNew = (entry: NetworkEntry) => earlierKeys.some((keys) => !keys.has(entryKey(entry)));
  const wasDefined = (entry: NetworkEntry) => earlierKeys.some((keys) => keys.has(entryKey(entry)));
  const isStated = (entry: NetworkEntry) => stated.some((other) => areRivals(entry, other));
  const added = wanted.filter((entry) => !presentKeys.has(entryKey(entry)) && (isNew(entry) || isStated(entry)));
  const removed = present.filter(
    (entry) =>
      !wantedKeys.has(entryKey(entry)) && (wasDefined(entry) || added.some((other) => areRivals(entry, other))),
  );
  return { added, removed };
}

/** An entry waits for the restart together with the setting that it depends on, such as its subnet. */
function canChangeLive({ section, parent }: NetworkEntry, { to, active }: Definitions): boolean {
  const ipIn = (root: XmlElement, ip: XmlElement) => childrenNamed(root, "ip").find((other) => isSameIp(ip, other));
  const keepsSubnet = (ip: XmlElement) => {
    const [wanted, now] = [ipIn(to, ip), ipIn(active, ip)];
    return (
      wanted !== undefined && now !== undefined && ["prefix", "netmask"].every((name) => isSameSize(name, wanted, now))
    );
  };
  const hasDns = (root: XmlElement) => childNamed(root, "dns")?.attributes.get("enable") !== "no";
  switch (section) {
    case "ip-dhcp-host":
    case "ip-dhcp-range": {
      // libvirt does not start DHCPv6 for a host, only for a range.
      const serves = (root: XmlElement) => networkEntries(root).filter((entry) => isSameIp(entry.parent, parent));
      const hasRange = () => serves(to).some((entry) => entry.section === "ip-dhcp-range");
      return (
        keepsSubnet(parent) &&
        (!isIpv6(parent) || childNamed(ipIn(active, parent) ?? parent, "dhcp") !== undefined || hasRange())
      );
    }
    case "dns-host":
      return hasDns(to) && hasDns(active) && childrenNamed(active, "ip").every((ip) => ipIn(to, ip) !== undefined);
    case "dns-txt":
    case "dns-srv":
      return hasDns(to) && hasDns(active);
    case "portgroup":
      return true;
    case "forward-interface":
      return keepsForwarding(childNamed(to, "forward"), childNamed(active, "forward"));
  }
}

function isSameSize(name: string, wanted: XmlElement, now: XmlElement): boolean {
  return !wanted.attributes.has(name) || sameAttribute(name, wanted, now);
}

/** The interfaces of a physical function are libvirt's own, and a network on a host's bridge has none. */
function keepsForwarding(wanted: XmlElement | undefined, now: XmlElement | undefined): boolean {
  if (wanted === undefined || now === undefined) return false;
  const hasList = (forward: XmlElement) =>
    childNamed(forward, "pf") === undefined && (isRouted(forward) || childNamed(forward, "interface") !== undefined);
  return attributeOf(wanted, "mode") === attributeOf(now, "mode") && hasList(wanted) && hasList(now);
}

function stepOf(network: string, update: NetworkUpdate, active: XmlElement): NetworkStep {
  const { added, removed } = update;
  const entry = added ?? update.removed;
  const parentIndex = childrenNamed(active, "ip").findIndex((ip) => isSameIp(ip, entry.parent));
  const call = (gone: NetworkEntry | undefined, next: NetworkEntry | undefined) =>
    next === undefined
      ? ({ how: "detach", xml: writeXml(selectorOf(gone ?? entry)) } as const)
      : ({ how: gone === undefined ? "attach" : "update", xml: writeXml(next.element) } as const);
  return {
    kind: "update-network",
    network,
    section: entry.section,
    ...(parentIndex >= 0 && { parentIndex }),
    ...call(removed, added),
    undo: call(added, removed),
    tag: "live",
    reason: describe(update),
  };
}

function describe(update: NetworkUpdate): string {
  const { added, removed } = update;
  const path = (added ?? update.removed).section;
  return describeDifference({ path, wanted: added && entryText(added), observed: removed && entryText(removed) });
}
