/** Tells the readiness check what would keep a guest from starting here, without acquiring its disks. */
import { type GuestId, versionHost } from "@berth/claims";
import { guestWord } from "@berth/model";
import { meantRecord } from "../identity/promise-meaning.ts";
import { type ShareObstacle, shareObstacle } from "../shares.ts";
import type { StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { isNewDisk } from "../written-disks.ts";
import { withheldDisk } from "./added-disks.ts";
import { checkChain } from "./chain-check.ts";
import type { StartCheckPorts } from "./check-ports.ts";
import { dataFault, dataObstacle } from "./data-check.ts";
import { movesOf, staleMetadata, stateElsewhere, unclearIdentity, unrecordedSwitch } from "./guest-obstacles.ts";
import { imageObstacle } from "./image-check.ts";
import { outdatedCopy } from "./outdated-copy.ts";
import { outdatedDisk } from "./outdated-disks.ts";
import { gatherFacts } from "./start-facts.ts";
import type { Waivers } from "./waivers.ts";

export interface DataObstacle {
  readonly why: string;
  /** The disk, backing image or shared directory that `why` is about. */
  readonly source?: string | undefined;
  /** Whether the storage did not respond, so that the data may still be there. */
  readonly isUnknown: boolean;
  /** Set if the data is in a shared directory, which a live migration does not copy. */
  readonly isShare?: true;
}

/** A definition on which a start has found an incomplete image, with the texts from which it was made. */
interface RefusedDefinition {
  readonly xml: string;
  readonly recorded: string | undefined;
  readonly stated: string | undefined;
  readonly untilMs: number;
}

/** For this long after a refused start, the forecast also reads directories for overlays, or images' tables. */
const refusalWatchMs = 10 * 60_000;

export class DataForecast {
  readonly #ports: StartCheckPorts;
  readonly #waivers: Waivers;
  /** Until when the forecast looks for overlays and barriers of a guest, because a start here has found one. */
  readonly #overlaidUntilMs = new Map<GuestId, number>();
  readonly #refused = new Map<GuestId, RefusedDefinition>();

  constructor(ports: StartCheckPorts, waivers: Waivers) {
    this.#ports = ports;
    this.#waivers = waivers;
  }

  onOverlayFound(guest: GuestId): void {
    this.#overlaidUntilMs.set(guest, this.#ports.nowMs() + refusalWatchMs);
  }

  onImageRefused(guest: GuestId, xml: string, record: StateRecord | undefined): void {
    const untilMs = this.#ports.nowMs() + refusalWatchMs;
    this.#refused.set(guest, { xml, recorded: record?.xml, stated: this.#ports.statedXml(guest), untilMs });
  }

  onImagesPassed(guest: GuestId): void {
    this.#refused.delete(guest);
  }

  onStarted(guest: GuestId): void {
    this.#overlaidUntilMs.delete(guest);
    this.#refused.delete(guest);
  }

  *shareObstacle(guest: GuestId): Task<ShareObstacle | undefined> {
    const record = this.#waivers.reasonFor(guest) === undefined ? meantRecord(this.#ports, guest) : undefined;
    return record && (yield* shareObstacle(this.#ports, record));
  }

  /** Costs one child process per mount. */
  *obstacles(guests: readonly GuestId[]): Task<ReadonlyMap<GuestId, DataObstacle>> {
    const [ports, waivers] = [this.#ports, this.#waivers];
    const records = guests.flatMap(
      (guest) => (waivers.reasonFor(guest) === undefined && meantRecord(ports, guest)) || [],
    );
    const recorded = yield* gatherFacts(
      ports,
      records.map((record) => ({ record })),
    );
    const blocked = recorded.filter((facts) => dataObstacle({ ...facts, isForecast: true }) !== undefined);
    const moved = yield* gatherFacts(
      ports,
      blocked.flatMap(({ record }) => {
        const moves = movesOf(ports, record, record.xml);
        return moves === undefined ? [] : [{ record, moves }];
      }),
    );
    const decisive = new Map([...blocked, ...moved].map((facts) => [facts.record.guest, facts]));
    const obstacles = new Map<GuestId, DataObstacle>(
      [...decisive].flatMap(([guest, facts]) => {
        const fault = dataFault({ ...facts, isForecast: true });
        const isUnknown = facts.disks.some(({ status }) => status.is === "unknown") || fault?.isUnknown === true;
        return fault === undefined ? [] : [[guest, { ...fault, isUnknown }]];
      }),
    );
    for (const record of records) {
      const { guest } = record;
      const share = yield* this.shareObstacle(guest);
      if (share !== undefined && !(share.isUnknown && obstacles.has(guest))) obstacles.set(guest, share);
      const why = outdatedCopy(record, record.xml);
      if (why !== undefined) obstacles.set(guest, { why, isUnknown: false });
    }
    const unrecorded = guests.filter(
      (each) => waivers.reasonFor(each) === undefined && meantRecord(ports, each) === undefined,
    );
    for (const [guest, why] of yield* stateElsewhere(ports, unrecorded))
      obstacles.set(guest, { why, isUnknown: false });
    for (const guest of guests) {
      const why = unclearIdentity(ports, waivers, guest, true);
      if (why !== undefined) obstacles.set(guest, { why, isUnknown: false });
    }
    // Skip the metadata check on the owner: it may be activating the disks now, and its start has made that check.
    for (const guest of guests) {
      const why = obstacles.has(guest) ? undefined : staleMetadata(ports, waivers, guest);
      if (why !== undefined && ports.guest(guest)?.owned !== true) obstacles.set(guest, { why, isUnknown: false });
    }
    for (const { record, starting } of recorded) {
      if (obstacles.has(record.guest) || record.extension?.off !== undefined) continue;
      const withheld = yield* withheldDisk(ports, record, record.xml, starting);
      if (withheld) obstacles.set(record.guest, { why: `${withheld.why}; ${withheld.remedy}`, isUnknown: false });
    }
    for (const { record, starting } of recorded) {
      const hasNewDisk =
        record.extension?.off === undefined && starting.some(({ source }) => isNewDisk(record, source.place));
      const outdated = hasNewDisk && !obstacles.has(record.guest) ? yield* this.#pendingMove(record) : undefined;
      if (outdated) obstacles.set(record.guest, outdated);
    }
    const rewritten = [...recorded, ...moved].filter(({ hasRewrittenImage }) => hasRewrittenImage);
    const suspects = new Map(rewritten.map(({ record, moves }) => [record.guest, moves?.xml ?? record.xml]));
    for (const guest of guests) {
      const xml = obstacles.has(guest) ? undefined : (this.#refusedXml(guest) ?? suspects.get(guest));
      const obstacle = xml === undefined ? undefined : yield* imageObstacle(ports, guest, xml);
      if (obstacle === undefined) continue;
      // No host tries a start then, so no refusal would name the remedy for a disk that was shrunk on purpose.
      const remedy = obstacle.isUnknown ? "" : `, or run \`berth accept-data ${guestWord(guest)}\``;
      obstacles.set(guest, { ...obstacle, why: obstacle.why + remedy });
    }
    // Report overlays, or the hosts may pass the guest around and never reach the one whose definition names them.
    for (const record of records) {
      const { guest, xml } = record;
      if (obstacles.has(guest) || (this.#overlaidUntilMs.get(guest) ?? 0) <= ports.nowMs()) continue;
      const { obstacle, overlays = [] } = yield* checkChain(ports, guest, meantRecord(ports, guest), xml);
      if (obstacle !== undefined && overlays.length > 0) obstacles.set(guest, { why: obstacle, isUnknown: false });
      // The record's author starts from its own definition, which may have the new image.
      else if (record.host !== versionHost(ports.self)) {
        const why = yield* unrecordedSwitch(ports, record, xml);
        if (why !== undefined)
          obstacles.set(guest, { why: `${why}; see \`berth accept-data --help\``, isUnknown: false });
      }
    }
    return obstacles;
  }

  /** Judges the disks to which policy moves a guest that has not stopped, since a failover would start it on those. */
  *#pendingMove(record: StateRecord): Task<DataObstacle | undefined> {
    const { claim, isOwnerLate } = this.#ports.guest(record.guest) ?? {};
    const isWriting = claim?.epoch === record.epoch && claim.owner !== null && !isOwnerLate;
    const obstacle = yield* outdatedDisk(this.#ports, record, record.xml, { isWriting });
    const remedy = `${isWriting ? "stop it, start it, and " : ""}run \`berth accept-data ${guestWord(record.guest)}\``;
    return obstacle && { ...obstacle, why: `${obstacle.why}, or ${remedy}` };
  }

  /** The definition of a refused start, for as long as the next start would use it too. */
  #refusedXml(guest: GuestId): string | undefined {
    const [ports, refused] = [this.#ports, this.#refused.get(guest)];
    if (refused === undefined || this.#waivers.reasonFor(guest) !== undefined) return undefined;
    const isCurrent = refused.recorded === meantRecord(ports, guest)?.xml && refused.stated === ports.statedXml(guest);
    if (isCurrent && refused.untilMs > ports.nowMs()) return refused.xml;
    this.#refused.delete(guest);
    return undefined;
  }
}
