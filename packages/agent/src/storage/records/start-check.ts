/** Checks a start against the guest's state record, for the agent, manual starts and the readiness check alike. */

import { setTimeout as delay } from "node:timers/promises";
import { type GuestId, isRecordCurrent, type StateVersion, versionHost } from "@berth/claims";
import { parseXml, type WrittenDisk, writtenDisks } from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import type { StateRecord } from "@berth/records/state-record";
import { AgentError } from "@berth/runtime/agent-error";
import { diskHost, inspectDisks, newerOverlays } from "@berth/storage";
import type { HostContext } from "../../core/host-context.ts";
import { promisedDefinition } from "../../policy/promised-definition.ts";
import { guestRule } from "../../policy/promised-guests.ts";
import { belowOverlay, dataObstacle, type StartFacts, staleRecord } from "./data-check.ts";
import { inspectFirmware } from "./firmware-state.ts";
import type { RecordExchange } from "./record-exchange.ts";
import type { StateRecordStore, StoredRecord } from "./state-record-store.ts";

interface Dependencies extends Pick<HostContext, "agent" | "home" | "policy" | "events" | "eventLog"> {
  readonly records: StateRecordStore;
  readonly recordExchange: Pick<RecordExchange, "request">;
}

export interface Overlay {
  readonly target: string;
  readonly path: string;
}

export interface DataObstacle {
  readonly why: string;
  /** Whether the storage did not respond, so that the data may still be there. */
  readonly isUnknown: boolean;
}

export interface StartVerdict {
  /** Why the start would not use the state that the guest last wrote. */
  readonly obstacle?: string | undefined;
  readonly facts?: StartFacts;
  readonly overlays?: readonly Overlay[];
}

/** An operator's permission to start from other data. The next start consumes it. */
interface Acceptance {
  readonly operator: string;
  readonly usesOverlay: boolean;
  readonly untilMs: number;
}

/** Lifetime of an unused permission, since the circumstances for which it was given may change. */
const acceptanceMs = 10 * 60_000;
/** How long a start waits for a requested record to arrive. */
const recordWaitMs = 1_000;

export class StartCheck {
  readonly #deps: Dependencies;
  readonly #accepted = new Map<GuestId, Acceptance>();
  readonly #disks = new WeakMap<StateRecord, readonly WrittenDisk[]>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Undefined if the guest never ran, or if the record belongs to an earlier guest of that name. */
  recordOf(guest: GuestId): StoredRecord | undefined {
    const record = this.#deps.records.get(guest);
    const promise = this.#deps.policy.promises.get(guest);
    const uuid = promise && promisedDefinition(promise).uuid;
    return uuid === undefined || uuid === record?.uuid ? record : undefined;
  }

  accept(guest: GuestId, operator: string, usesOverlay: boolean): void {
    this.#accepted.set(guest, { operator, usesOverlay, untilMs: performance.now() + acceptanceMs });
    this.#deps.events.emit("record-changed", guest);
  }

  acceptanceOf(guest: GuestId): Acceptance | undefined {
    const acceptance = this.#accepted.get(guest);
    return acceptance !== undefined && acceptance.untilMs > performance.now() ? acceptance : undefined;
  }

  onStarted(guest: GuestId): void {
    this.#accepted.delete(guest);
  }

  /** Returns why the guest may start from data other than what it last wrote, or undefined if it may not. */
  waiver(guest: GuestId): string | undefined {
    const promise = this.#deps.policy.promises.get(guest);
    if (promise && guestRule(promise, this.#deps.agent).rule.data === "disposable") return "its data is disposable";
    const acceptance = this.acceptanceOf(guest);
    return acceptance && `${acceptance.operator} accepted other data`;
  }

  awaitsRestore(guest: GuestId, required: StateVersion | undefined): boolean {
    return this.recordOf(guest)?.applied === false || !isRecordCurrent(this.#deps.records.get(guest), required);
  }

  /** Only logs an obstacle that is waived. @throws AgentError REFUSED if it is not waived */
  enforce(guest: GuestId, { obstacle, overlays = [] }: StartVerdict): void {
    if (obstacle === undefined) return;
    const { eventLog, home } = this.#deps;
    const waiver = this.waiver(guest);
    if (waiver === undefined) {
      const command = `berth accept-data ${guestWord(guest)}${overlays.length > 0 ? " --overlay" : ""}`;
      const remedy = `\`${command}\` on ${home.self} starts it with the data there`;
      throw new AgentError("REFUSED", `${obstacle}; ${remedy}`);
    }
    const text = `${guest} starts on ${home.self} without the state it last wrote, because ${waiver}: ${obstacle}`;
    eventLog.write({ level: "warning", code: "GUEST_OTHER_DATA", guest, text });
  }

  /** Serves the readiness check. Costs one child process per mount. */
  async dataObstacles(guests: readonly GuestId[]): Promise<ReadonlyMap<GuestId, DataObstacle>> {
    const records = guests.flatMap((guest) => (this.waiver(guest) === undefined && this.recordOf(guest)) || []);
    const facts = await this.#gather(records);
    return new Map(
      facts.flatMap((each) => {
        const why = dataObstacle({ ...each, isForecast: true });
        const isUnknown = each.disks.some(({ status }) => status.is === "unknown");
        return why === undefined ? [] : [[each.record.guest, { why, isUnknown }]];
      }),
    );
  }

  /**
   * Checks that this host has the state that the guest last wrote.
   *
   * @param required the version that the guest's register names
   * @param xml the definition to start. @default the recorded one
   * @param acquire makes a definition's disks available, since an inactive volume cannot be inspected
   */
  async checkData(
    guest: GuestId,
    required: StateVersion | undefined,
    xml: string | undefined,
    acquire: (xml: string) => Promise<void>,
  ): Promise<StartVerdict> {
    const stale = await this.#awaitRecord(guest, required);
    const record = this.recordOf(guest);
    if (stale === undefined && record !== undefined)
      await acquire(xml ?? record.xml).catch((error: unknown) => {
        // With a waiver, the guest may start from other disks than the recorded ones.
        if (this.waiver(guest) === undefined) throw error;
      });
    const [gathered] = stale === undefined && record !== undefined ? await this.#gather([record]) : [];
    if (gathered === undefined) return { obstacle: stale };
    const facts = xml === undefined ? gathered : { ...gathered, starting: disksOf(xml) };
    return { obstacle: dataObstacle(facts), facts };
  }

  /**
   * Checks whether the final definition would write to an image below a snapshot. The check works without a record,
   * because an overlay may be known only to the old owner's libvirt: after a power cut between a snapshot and its
   * record, with an owner on an earlier release, or in a restored fleet.
   */
  async checkChain(guest: GuestId, xml: string): Promise<StartVerdict> {
    const { records, policy, home } = this.#deps;
    const [record, starting] = [this.recordOf(guest), disksOf(xml)];
    const below = record && belowOverlay(record, starting);
    if (below !== undefined || starting.length === 0) return { obstacle: below };
    const host = diskHost(policy.resolveVolume);
    const known = new Set([...records.places(guest), ...starting.map(({ source }) => source.place)]);
    const inspected = await inspectDisks(
      starting.map(({ source }) => source),
      host,
      home.self,
    );
    const overlays: Overlay[] = [];
    for (const [index, { target }] of starting.entries()) {
      const { path, inode } = inspected[index] ?? {};
      const found = path === undefined || inode === undefined ? [] : await newerOverlays(path, host, known);
      if (found === undefined) return { obstacle: `the storage of its disk ${path} does not respond` };
      overlays.push(...found.map((overlay) => ({ target, path: overlay })));
    }
    const named = overlays.map(({ target, path }) => `${path} on its disk ${target}`).join(" and ");
    return { obstacle: named === "" ? undefined : `it would start below a newer overlay: ${named}`, overlays };
  }

  async #awaitRecord(guest: GuestId, required: StateVersion | undefined): Promise<string | undefined> {
    const { records, recordExchange } = this.#deps;
    const stale = () => staleRecord(records.get(guest), required);
    if (stale() !== undefined) recordExchange.request([guest]);
    for (let waitedMs = 0; stale() !== undefined && waitedMs < recordWaitMs; waitedMs += 20) await delay(20);
    return stale();
  }

  async #gather(records: readonly StateRecord[]): Promise<StartFacts[]> {
    const { home, policy } = this.#deps;
    if (records.every(({ disks, firmware }) => disks.length + firmware.length === 0))
      return records.map((record) => ({ record, starting: [], disks: [], firmware: [] }));
    const host = diskHost(policy.resolveVolume);
    const sources = records.flatMap(({ disks }) => disks.map(({ source }) => source));
    const places = records.flatMap(({ firmware }) => firmware);
    const [[...disks], [...firmware]] = await Promise.all([
      inspectDisks(sources, host, home.self),
      inspectFirmware(places, host, home.self),
    ]);
    return records.map((record) => {
      const starting = this.#disks.get(record) ?? disksOf(record.xml);
      this.#disks.set(record, starting);
      return {
        record,
        starting,
        isOwn: record.host === versionHost(home.self),
        disks: disks.splice(0, record.disks.length),
        firmware: firmware.splice(0, record.firmware.length),
      };
    });
  }
}

export function disksOf(xml: string): readonly WrittenDisk[] {
  const parse = parseXml(xml);
  return parse.ok ? writtenDisks(parse.root) : [];
}
