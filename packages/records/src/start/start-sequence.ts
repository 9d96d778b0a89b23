/** Takes a guest from a won claim to a running process: checks its data, restores its recorded state and starts it. */

import { type GuestId, type StateVersion, versionHost } from "@berth/claims";
import { parseXml, withDomainName, withOverlay, writeXml } from "@berth/domain-xml";
import { operands } from "@berth/model";
import type { Renames } from "../identity/renames.ts";
import type { DiskPorts } from "../ports.ts";
import type { RecordStore } from "../record-store.ts";
import type { HomeRecorder } from "../recorder/home-recorder.ts";
import { Refusal } from "../refusal.ts";
import type { StoredRecord } from "../state-record.ts";
import { immediately, type Task, TaskQueues } from "../task.ts";
import { uuidIn } from "../written-disks.ts";
import { isBarrier } from "./chain-check.ts";
import { canInstall, hasOriginal } from "./firmware.ts";
import type { FormerFirmware } from "./former-firmware.ts";
import type { DefinedDomain } from "./leftovers.ts";
import type { Acquire, StartCheck, StartVerdict } from "./start-check.ts";

export interface StartSequencePorts extends Pick<DiskPorts, "installFirmware"> {
  readonly self: string;
  readonly startCheck: StartCheck & { hasSurvivingDomain?(guest: GuestId): boolean };
  readonly records: Pick<RecordStore, "markApplied" | "earlierFirmware">;
  readonly recorder: {
    recordStart(guest: GuestId): Task;
    recordLastRun(guest: GuestId): Task;
    readonly home: Pick<HomeRecorder, "record" | "isOff" | "isOffAtHome" | "aboutToDefine">;
    readonly history: { restore(record: StoredRecord): Task };
  };
  readonly renames: Pick<Renames, "takeName" | "outrank">;
  readonly formerFirmware?: FormerFirmware;
  readonly diskAccess: { use(guest: GuestId, purpose: "start", work: (acquire: Acquire) => Task): Task };
  readonly replicas: { guard(guest: GuestId, acquire: Acquire): Acquire };
  /** Whether the guest runs outside the fleet, as in a cloud. */
  isManaged(guest: GuestId): boolean;
  /** Whether policy does not describe the guest, so that only an existing definition can start it. */
  needsDefinition(guest: GuestId): boolean;
  /** Whether the hypervisor runs the guest on this host's own resources, so that its disks can be inspected. */
  runsLocally(guest: GuestId): boolean;
  /** The hypervisor's current inactive XML. */
  definitionOf(guest: GuestId): Task<string | undefined>;
  define(guest: GuestId, xml: string, reason: string): Task;
  /** Saves a copy of an inactive domain's definition and history, and undefines it. Its files stay. */
  removeDefinition(domain: DefinedDomain): Task;
  /** Lifts the stop of a name that policy no longer has. */
  endStop(guest: GuestId): void;
  /** Tells convergence which policy text produced the guest's definition, or that none is known. */
  setAppliedPolicy(uuid: string, policy: { readonly stated: string; readonly applied: string } | undefined): void;
  /** Applies policy to the guest's networks, disks and definition. */
  converge(guest: GuestId): Task;
}

export class StartSequence {
  readonly #ports: StartSequencePorts;
  /** A start waits here for `redefine`, which could otherwise replace the definition that the start has converged. */
  readonly #redefinitions = new TaskQueues<GuestId>();

  constructor(ports: StartSequencePorts) {
    this.#ports = ports;
  }

  /**
   * @param required the version that the guest's register names
   * @param start creates the guest's process
   * @throws Refusal if the guest lacks the state it last wrote; the errors of the ports
   */
  prepare(guest: GuestId, required: StateVersion | undefined, start: () => Task): Task {
    return this.#ports.diskAccess.use(guest, "start", (acquire) => this.#start(guest, required, acquire, start));
  }

  /** Records the start and consumes its waiver. Must end before the guest executes its first instruction. */
  *onStarted(guest: GuestId): Task {
    const formerName = this.#ports.startCheck.recordOf(guest)?.extension?.renamedFrom;
    yield* this.#ports.recorder.recordStart(guest);
    if (formerName !== undefined) this.#ports.endStop(formerName);
    this.#ports.startCheck.onStarted(guest);
    this.#ports.formerFirmware?.onStarted(guest);
  }

  /**
   * Defines a guest that is off at this host, its home, as its next start would, unless it has a domain. It has none if
   * policy has renamed it, or promises it again after a deletion that kept its disks.
   *
   * @returns the obstacle, if the guest stays undefined because this host lacks the state it last wrote
   */
  redefine(guest: GuestId): Task<string | undefined> {
    return this.#redefinitions.inTurn(guest, this.#redefine(guest));
  }

  *#redefine(guest: GuestId): Task<string | undefined> {
    const ports = this.#ports;
    const { startCheck, recorder } = ports;
    yield* this.#completeReturn(guest);
    const isDue = () => startCheck.recordOf(guest) !== undefined && recorder.home.isOffAtHome(guest);
    if (!isDue() || (yield* this.#ownDefinition(guest)) !== undefined) return undefined;
    yield* this.#renameLeftovers(guest);
    yield* recorder.home.record(guest);
    if ((yield* this.#ownDefinition(guest)) !== undefined) return yield* this.#finishAtHome(guest);
    // The home records whichever images the definition names, so other images would become the guest's state.
    const obstacle = (yield* startCheck.dataObstacles([guest])).get(guest);
    const record = startCheck.recordOf(guest);
    if (obstacle !== undefined || record === undefined || !isDue()) return obstacle?.why;
    for (const domain of startCheck.leftovers(guest).superseded) yield* ports.removeDefinition(domain);
    yield* this.#define(record);
    return yield* this.#finishAtHome(guest);
  }

  *#finishAtHome(guest: GuestId): Task<undefined> {
    const { recorder, formerFirmware } = this.#ports;
    if (formerFirmware !== undefined && recorder.home.isOffAtHome(guest)) yield* formerFirmware.leaveFormerName(guest);
    yield* recorder.home.record(guest);
  }

  /** Puts the definition and firmware state of a displaced guest back on its home, if that guest is to stay off. */
  *#completeReturn(guest: GuestId): Task {
    const { startCheck, recorder, self } = this.#ports;
    const record = startCheck.recordOf(guest);
    if (!record?.extension?.isReturning || record.host !== versionHost(self) || !recorder.home.isOff(guest)) return;
    const verdict = yield* startCheck.checkData(guest, undefined, undefined, () => immediately(() => {}));
    if (verdict.obstacle !== undefined || startCheck.recordOf(guest) !== record) return;
    for (const domain of startCheck.leftovers(guest).superseded) yield* this.#ports.removeDefinition(domain);
    yield* this.#restore(record, verdict, undefined);
    yield* this.#finishAtHome(guest);
  }

  /** An earlier guest may have left a domain under the name that this one has been given. */
  *#ownDefinition(guest: GuestId): Task<string | undefined> {
    const xml = yield* this.#ports.definitionOf(guest);
    const { superseded } = this.#ports.startCheck.leftovers(guest);
    return xml && superseded.some(({ name, uuid }) => name === guest && uuid === uuidIn(xml)) ? undefined : xml;
  }

  *#start(guest: GuestId, required: StateVersion | undefined, acquire: Acquire, start: () => Task): Task {
    yield* this.#redefinitions.inTurn(
      guest,
      immediately(() => {}),
    );
    yield* this.#prepare(guest, required, this.#ports.replicas.guard(guest, acquire));
    const { formerFirmware } = this.#ports;
    if (formerFirmware !== undefined) yield* formerFirmware.beforeStart(guest);
    yield* start();
  }

  *#prepare(guest: GuestId, required: StateVersion | undefined, acquire: Acquire): Task {
    const ports = this.#ports;
    const { startCheck } = ports;
    if (ports.isManaged(guest)) return;
    if (
      startCheck.recordOf(guest) === undefined &&
      (yield* startCheck.awaitRecords(new Map([[guest, required]]))).size === 0
    )
      yield* ports.renames.takeName(guest);
    yield* this.#renameLeftovers(guest);
    if (startCheck.homeOf(guest) !== undefined) {
      yield* ports.recorder.home.record(guest);
      yield* startCheck.awaitHome(guest);
    }
    yield* ports.renames.outrank(guest, required);
    yield* ports.recorder.recordLastRun(guest);
    const record = startCheck.recordOf(guest);
    // The host that made the record may have a newer definition than it could record before a crash.
    const mayBeNewer = record?.applied === true || startCheck.hasSurvivingDomain?.(guest) === true;
    const own = mayBeNewer ? yield* this.#ownDefinition(guest) : undefined;
    const verdict = yield* startCheck.checkData(guest, required, own, acquire, true);
    const current = startCheck.recordOf(guest);
    // Start over if a newer record arrived during the check, or one whose home has not been asked yet.
    const isCheckEnough = own === undefined && startCheck.homeOf(guest) === undefined;
    if (current !== (isCheckEnough ? (verdict.facts?.record ?? current) : record))
      return yield* this.#prepare(guest, required, acquire);
    startCheck.enforce(guest, verdict);
    if (current !== undefined) startCheck.enforce(guest, yield* startCheck.checkSwitches(current, own ?? current.xml));
    for (const domain of startCheck.leftovers(guest).superseded) yield* ports.removeDefinition(domain);
    if (current !== undefined) yield* this.#restore(current, verdict, own);
    yield* ports.converge(guest);
    if (verdict.facts?.moves !== undefined) {
      // Convergence may have left a disk where it was, as it does if the promise only warns.
      const converged = yield* ports.definitionOf(guest);
      startCheck.enforce(guest, yield* startCheck.checkData(guest, required, converged, acquire));
    }
    if (ports.runsLocally(guest)) yield* this.#checkChain(guest, acquire);
  }

  *#renameLeftovers(guest: GuestId): Task {
    for (const domain of this.#ports.startCheck.leftovers(guest).superseded)
      if (domain.name !== guest) yield* this.#rename(domain, guest);
  }

  /**
   * Redefines a domain under its new name, because its definition may be newer than the record. The domain is undefined
   * first, because libvirt 9 cannot rename one that has snapshots.
   */
  *#rename(domain: DefinedDomain, guest: GuestId): Task {
    const ports = this.#ports;
    const [xml, record] = [yield* ports.definitionOf(domain.name), ports.startCheck.recordOf(guest)];
    // Another guest's leftover may have the new name. Both are then replaced from the record.
    if (xml === undefined || record === undefined || (yield* ports.definitionOf(guest)) !== undefined) return;
    yield* ports.removeDefinition(domain);
    yield* this.#defineWithHistory(record, withDomainName(xml, guest), `it was renamed from ${domain.name}`);
  }

  *#defineWithHistory(record: StoredRecord, xml: string, why: string): Task {
    const ports = this.#ports;
    yield* ports.recorder.home.aboutToDefine(record.guest);
    yield* ports.define(record.guest, xml, why);
    yield* ports.recorder.history.restore(record);
  }

  *#restore(record: StoredRecord, { facts }: StartVerdict, own: string | undefined): Task {
    const ports = this.#ports;
    const earlier = ports.records.earlierFirmware(record.guest);
    const ranHere = (facts?.isOwn && record.applied) || ports.startCheck.hasSurvivingDomain?.(record.guest);
    for (const [index, recorded] of record.firmware.entries()) {
      const here = facts?.firmware[index];
      // The guest last ran here, so another local file is an operator's repair, even if no agent saw it being made.
      if (ranHere && !recorded.shared && here?.status.is === "present") continue;
      // A start gets here without the recorded files only if it has the original or a waiver.
      const firmware = earlier.find(({ path }) => path === recorded.path) ?? recorded;
      if (canInstall(firmware, here) && !hasOriginal(recorded, here) && !hasOriginal(firmware, here))
        yield* ports.installFirmware(firmware);
    }
    // With a waiver, a recorded definition whose disks are missing here is replaced by the one that policy describes.
    const lacksDisks = facts?.disks.some(({ status }) => status.is === "missing") === true;
    const isUsable =
      !lacksDisks || ports.startCheck.waiver(record.guest) === undefined || ports.needsDefinition(record.guest);
    if (!isUsable || own !== undefined) return;
    // If the record of a snapshot on this host was lost, the definition here is the only one that names the overlay.
    const defined = ports.runsLocally(record.guest) ? yield* ports.definitionOf(record.guest) : undefined;
    if (defined === undefined || !(yield* ports.startCheck.isAboveRecord(record, defined))) yield* this.#define(record);
  }

  *#checkChain(guest: GuestId, acquire: Acquire): Task {
    const ports = this.#ports;
    const { startCheck } = ports;
    const found = (yield* ports.definitionOf(guest)) ?? "";
    // `virsh domrename` leaves the guest its former name's cloud-init seed.
    const defined = startCheck.recordOf(guest)?.extension?.formerNames ? withDomainName(found, guest) : found;
    if (defined !== found) yield* ports.define(guest, defined, "it was renamed");
    const xml = startCheck.flattened(guest, defined);
    if (xml !== defined) yield* ports.define(guest, xml, "a migration has copied its disk here as one image");
    yield* acquire(xml);
    const verdict = yield* startCheck.checkChain(guest, xml);
    const { overlays = [] } = verdict;
    const parse =
      overlays.length > 0 && startCheck.acceptanceOf(guest)?.usesOverlay === true ? parseXml(xml) : undefined;
    if (parse?.ok !== true || overlays.some(isBarrier)) return startCheck.enforce(guest, verdict);
    if (new Set(overlays.map(({ target }) => target)).size < overlays.length)
      throw new Refusal(`${verdict.obstacle}; set the correct one with \`virsh edit ${operands(guest)}\``);
    const root = overlays.reduce((domain, { target, path }) => withOverlay(domain, target, path), parse.root);
    yield* ports.define(guest, writeXml(root), "an operator accepted its unrecorded overlay");
    // The overlay may itself have an unrecorded overlay.
    yield* this.#checkChain(guest, acquire);
  }

  /** Restores the recorded definition with its policy text, so that convergence applies only later policy changes. */
  *#define(record: StoredRecord): Task {
    const ports = this.#ports;
    const { guest, uuid, policy, xml } = record;
    yield* this.#defineWithHistory(record, xml, `${record.host} recorded this definition in epoch ${record.epoch}`);
    const applied = policy?.applied ?? (yield* ports.definitionOf(guest)) ?? xml;
    try {
      ports.setAppliedPolicy(uuid, policy && { stated: policy.stated, applied });
    } catch {
      // A full state disk must not prevent a failover. The definition then counts as seen for the first time.
    }
    ports.records.markApplied(record);
  }
}
