/**
 * Discards the state records and applied definitions of former guests, and reports the remaining ones to the protocol.
 * A guest's registers are deleted only when no host has any trace of the guest (docs/internals/protocol.md,
 * "Retention").
 */

import { type GuestId, isRecordCurrent, versionHost } from "@berth/claims";
import { sourceAt } from "@berth/records/disks";
import { formerGuest } from "@berth/records/former-disks";
import { disksOf } from "@berth/records/written-disks";
import { reasonOf } from "@berth/runtime/agent-error";
import { diskHost, inspectDisks } from "@berth/storage";
import type { HostContext } from "../../core/host-context.ts";
import type { ProtocolLoop } from "../../core/protocol-loop.ts";
import type { Service } from "../../core/service.ts";
import { AppliedDefinitions } from "../../guests/definitions/applied-definitions.ts";
import type { StateRecordStore, StoredRecord } from "./state-record-store.ts";

interface Dependencies extends Pick<HostContext, "home" | "clock" | "policy" | "domains" | "eventLog"> {
  readonly config: Pick<HostContext["config"], "stateDir">;
  readonly retentionMs: number;
  readonly network: Pick<HostContext["network"], "members">;
  readonly ownership: Pick<HostContext["ownership"], "gossip" | "guest">;
  readonly protocol: Pick<ProtocolLoop, "handle">;
  readonly records: StateRecordStore;
}

/** Number of checks per retention period. All of them must find a guest gone before its files are discarded. */
const checksPerRetention = 24;

export class FormerGuests implements Service {
  /** Kept well below the time for which the protocol itself remembers a guest. */
  readonly tickMs: number;
  readonly #deps: Dependencies;
  readonly #applied: AppliedDefinitions;
  readonly #retentionMs: number;
  /** The boot time since which each record's guest, and each applied definition's domain, has been gone. */
  #recordsGoneMs: ReadonlyMap<StoredRecord, number> = new Map();
  #domainsGoneMs: ReadonlyMap<string, number> = new Map();
  #nextCheckMs = 0;
  #isChecking = false;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.#applied = new AppliedDefinitions(dependencies.config);
    this.#retentionMs = dependencies.retentionMs;
    this.tickMs = Math.ceil(Math.min(60_000, this.#retentionMs / 2));
  }

  tick(): void {
    const { home, domains, records, protocol, clock } = this.#deps;
    if (!home.hypervisor || domains.isReachable)
      protocol.handle({ kind: "remains", guests: [...domains.byName.keys(), ...records.guests] });
    const { bootMs } = clock.now();
    if (this.#isChecking || bootMs < this.#nextCheckMs) return;
    this.#nextCheckMs = bootMs + this.#retentionMs / checksPerRetention;
    void this.check();
  }

  /** Tells the protocol which of these guests have ended according to their records. */
  report(names: readonly GuestId[] = this.#deps.records.guests): void {
    const { home, domains, records, protocol } = this.#deps;
    const guests = names
      .flatMap((guest) => records.get(guest) ?? [])
      .flatMap((record) => {
        const wasRenamed = records
          .withUuid(record.uuid)
          .some((at) => at.guest !== record.guest && isRecordCurrent(at, record));
        return formerGuest(record, home.self, domains.byName.get(record.guest)?.uuid, wasRenamed) ?? [];
      });
    if (guests.length > 0) protocol.handle({ kind: "former-guests", guests });
  }

  /** Discards whatever has expired. Never rejects. */
  async check(): Promise<void> {
    this.#isChecking = true;
    try {
      await this.#expireRecords();
      await this.#expireApplied();
    } catch (error) {
      const text = `the files of former guests cannot be removed: ${reasonOf(error)}`;
      this.#deps.eventLog.write({ level: "warning", code: "DEFINITION", text });
    }
    this.#isChecking = false;
  }

  async #expireRecords(): Promise<void> {
    const { records, clock } = this.#deps;
    const unused = this.#unused(records.guests.flatMap((guest) => records.get(guest) ?? []));
    // Filter again: the policy may have changed while the disks were inspected.
    const gone = this.#unused(await this.#withoutData(unused));
    this.#recordsGoneMs = goneSince(this.#recordsGoneMs, gone, clock.now().bootMs);
    await records.discard(this.#expired(this.#recordsGoneMs));
  }

  async #expireApplied(): Promise<void> {
    const { domains, policy, clock } = this.#deps;
    const stored = await this.#applied.uuids();
    const defined = new Set([...domains.byName.values()].map(({ uuid }) => uuid));
    const gone = domains.isReachable && this.#hasPolicy ? stored.filter((uuid) => !defined.has(uuid)) : [];
    this.#domainsGoneMs = goneSince(this.#domainsGoneMs, gone, clock.now().bootMs);
    for (const uuid of this.#expired(this.#domainsGoneMs))
      await this.#applied.discardGuest(uuid, (guest) => !policy.guests.has(guest));
  }

  #expired<Key>(goneMs: ReadonlyMap<Key, number>): readonly Key[] {
    const { bootMs } = this.#deps.clock.now();
    return [...goneMs].flatMap(([key, sinceMs]) => (bootMs - sinceMs >= this.#retentionMs ? [key] : []));
  }

  get #hasPolicy(): boolean {
    const { generation, bad } = this.#deps.policy.inForce;
    return generation > 0 && !bad;
  }

  /** Returns no records while a member is unreachable, since that member may still need one. */
  #unused(candidates: readonly StoredRecord[]): readonly StoredRecord[] {
    const { home, network, policy, domains, ownership, records } = this.#deps;
    const isFleetReachable = network
      .members()
      .every(({ member, state }) => state === "up" || member.role === "observer");
    if (candidates.length === 0 || !isFleetReachable || (home.hypervisor && !(domains.isReachable && this.#hasPolicy)))
      return [];
    const reported = new Set(ownership.gossip().map(({ entry: { body } }) => body?.kind === "guest" && body.guest));
    const isKnown = (guest: GuestId) =>
      policy.guests.has(guest) ||
      domains.byName.has(guest) ||
      reported.has(guest) ||
      ownership.guest(guest) !== undefined;
    // While a former name has an outdated copy of the record, only this one shows that the guest was deleted.
    const hasOlderCopy = ({ guest, uuid, extension }: StoredRecord) =>
      records.withUuid(uuid).some((other) => other.guest !== guest && extension?.formerNames?.includes(other.guest));
    return candidates.filter(
      (record) => !isKnown(record.guest) && !(record.disks.length === 0 && hasOlderCopy(record)),
    );
  }

  /** Even an older copy of a disk or of firmware state counts as data. A witness never has any. */
  async #withoutData(candidates: readonly StoredRecord[]): Promise<readonly StoredRecord[]> {
    const { home, policy } = this.#deps;
    const locations = candidates.flatMap((record) => storageOf(record).map((location) => ({ ...location, record })));
    if (!home.hypervisor || locations.length === 0) return candidates;
    const sources = locations.map(({ source }) => source);
    const inspected = await inspectDisks(sources, diskHost(policy.resolveVolume), home.self);
    const kept = locations.filter(({ record, shared }, index) => {
      const here = inspected[index];
      const isUnmounted = shared && here?.shared === false && record.host === versionHost(home.self);
      return here?.status.is !== "missing" || isUnmounted;
    });
    const withData = new Set(kept.map(({ record }) => record));
    return candidates.filter((record) => !withData.has(record));
  }
}

/** Returns the storage that the guest last wrote, and the disks that its definition or promise would start it from. */
function storageOf({ disks, firmware, xml, policy, extension }: StoredRecord) {
  const displaced = extension?.displaced?.flatMap((each) => each.disks) ?? [];
  const named = [xml, policy?.stated ?? ""].flatMap((text) => (text.includes("<disk") ? disksOf(text) : []));
  return [
    ...disks.map(({ source, shared }) => ({ source, shared })),
    ...firmware.map(({ path, shared }) => ({ source: { type: "file", place: path, servers: [] }, shared })),
    ...displaced.map((place) => ({ source: displacedSource(place), shared: false })),
    ...named.map(({ source }) => ({ source, shared: false })),
  ];
}

/** A disk that is no file cannot be inspected without its definition, and so counts as present. */
function displacedSource(place: string) {
  return place.startsWith("/") ? sourceAt(place) : { type: "network", place, servers: [] };
}

function goneSince<Key>(before: ReadonlyMap<Key, number>, gone: readonly Key[], nowMs: number): Map<Key, number> {
  return new Map(gone.map((key) => [key, before.get(key) ?? nowMs]));
}
