/** Adds to the start check what a guest must pass once after a rebuild, when no register says which state is its last. */
import { type GuestId, type StateVersion, versionHost } from "@berth/claims";
import { isVolumeFor } from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import { reasonOf } from "@berth/model/reason-of";
import { sourceAt } from "../disks.ts";
import type { StartCheckPorts } from "../start/check-ports.ts";
import type { DataObstacle } from "../start/data-forecast.ts";
import { firmwareNames } from "../start/firmware.ts";
import { type Acquire, StartCheck, type StartVerdict } from "../start/start-check.ts";
import { type RecordedDisk, type StoredRecord, storageOf } from "../state-record.ts";
import { attempt, type Task } from "../task.ts";
import { compareVersions } from "./rebuild.ts";
import type { RebuildKeeper, RebuildPorts } from "./rebuild-keeper.ts";

export interface RebuildCheckPorts extends Pick<RebuildPorts, "writesData" | "creationOf"> {
  readonly keeper: Pick<RebuildKeeper, "rebuild" | "isUndecided" | "awaited" | "earlierGuest">;
  /** The guest's promise, in the form of a record's `policy.stated`. */
  statedText(guest: GuestId): string | undefined;
  /** The promised disks of a guest that has a TPM and is not defined on this host. */
  disksWithNewTpm(guest: GuestId): readonly RecordedDisk["source"][];
  /** The path at which a start would create the guest's disk, if policy builds one. */
  builtDisk(guest: GuestId): string | undefined;
  /** The volumes of all pools. Fails if one cannot be listed. */
  volumes(): Task<readonly string[]>;
}

const unknownState = "the fleet was rebuilt without a record of its disks and firmware state";
/** Readiness shortens a reason to 300 characters, which must include the command. */
const reasonMax = 300;

export class RebuildCheck extends StartCheck {
  readonly #ports: StartCheckPorts & RebuildCheckPorts;
  /** The verdicts of starts that found a newer overlay. They replace the vaguer reason of a guest that waits anyway. */
  readonly #overlaid = new Map<GuestId, StartVerdict>();

  constructor(ports: StartCheckPorts & RebuildCheckPorts) {
    super(ports);
    this.#ports = ports;
  }

  /** Whether this host has kept the guest's domain but lost its record, so that the domain may be the newer of the two. */
  hasSurvivingDomain(guest: GuestId): boolean {
    const { keeper, self } = this.#ports;
    return this.#isUnproven(guest) && keeper.earlierGuest(guest)?.definedOn?.includes(self) === true;
  }

  /** Keeps convergence from creating a disk for a waiting guest. */
  override awaitsRestore(guest: GuestId, required: StateVersion | undefined): boolean {
    return super.awaitsRestore(guest, required) || (this.#isUnproven(guest) && this.waiver(guest) === undefined);
  }

  override *checkData(
    guest: GuestId,
    required: StateVersion | undefined,
    xml: string | undefined,
    acquire: Acquire,
    appliesPolicy = false,
  ): Task<StartVerdict> {
    // A register that names a record was written after the rebuild.
    const obstacle = required === undefined ? (yield* this.#obstacles([guest])).get(guest) : undefined;
    if (obstacle !== undefined && this.waiver(guest) === undefined) return this.#overlaid.get(guest) ?? { obstacle };
    const verdict = yield* super.checkData(guest, required, xml, acquire, appliesPolicy);
    if (verdict.obstacle === undefined && obstacle === undefined) this.#warnOfSavedFirmware(guest);
    return { ...verdict, obstacle: verdict.obstacle ?? obstacle };
  }

  override *dataObstacles(guests: readonly GuestId[]): Task<ReadonlyMap<GuestId, DataObstacle>> {
    const own = yield* this.#obstacles(guests.filter((guest) => this.waiver(guest) === undefined));
    const obstacles = new Map(yield* super.dataObstacles(guests));
    for (const guest of guests) {
      const [ordinary, overlaid] = [obstacles.get(guest), this.#overlaid.get(guest)?.obstacle];
      const found = (ordinary?.isUnknown === false && ordinary.why) || own.get(guest);
      if (found === undefined || !(own.has(guest) || this.#isUnproven(guest))) continue;
      const command = `berth accept-data ${guestWord(guest)}${overlaid === undefined ? "" : " --overlay"}`;
      const remedy = `; \`${command}\` on the host that has its data starts it`;
      obstacles.set(guest, { why: (overlaid ?? found).slice(0, reasonMax - remedy.length) + remedy, isUnknown: false });
    }
    return obstacles;
  }

  /** An operator who accepts an unknown state has not chosen to start below an overlay that nobody has reported. */
  override enforce(guest: GuestId, verdict: StartVerdict): void {
    const { obstacle, overlays = [] } = verdict;
    if (obstacle !== undefined && overlays.length > 0 && this.#isUnproven(guest)) {
      // This consumes the acceptance.
      if (!this.#overlaid.has(guest)) super.onStarted(guest);
      this.#overlaid.set(guest, verdict);
    }
    super.enforce(guest, verdict);
  }

  override onStarted(guest: GuestId): void {
    this.#overlaid.delete(guest);
    super.onStarted(guest);
  }

  /** Whether the guest may have run in a lost fleet, and has not been recorded since. */
  #isUnproven(guest: GuestId): boolean {
    const ports = this.#ports;
    const { rebuild, isUndecided } = ports.keeper;
    if ((rebuild === undefined && !isUndecided) || !ports.writesData(guest)) return false;
    if (rebuild === undefined) return true;
    const [held, earlier] = [ports.records.get(guest), ports.keeper.earlierGuest(guest)];
    if (earlier === undefined) return held === undefined && ports.creationOf(guest) === "before";
    if (ports.creationOf(guest) === "since" && (earlier.record === undefined || this.recordOf(guest) === undefined))
      return false;
    // Claims exceed the rebuild's epoch, so only a restore from a backup writes a record with it.
    if (held?.epoch === rebuild.epoch) return false;
    return (held?.epoch ?? 0) <= Math.max(rebuild.epoch, earlier.hasRun ? 0 : (earlier.record?.epoch ?? 0));
  }

  *#obstacles(guests: readonly GuestId[]): Task<ReadonlyMap<GuestId, string>> {
    const obstacles = new Map<GuestId, string>();
    const usable: StoredRecord[] = [];
    for (const guest of guests) {
      const record = this.recordOf(guest);
      const isUnproven = this.#isUnproven(guest);
      const why = isUnproven ? this.#recordObstacle(record) : yield* this.#forgottenTpm(guest);
      if (why !== undefined) obstacles.set(guest, why === unknownState ? yield* this.#unknownState(guest) : why);
      else if (isUnproven && record !== undefined && record.disks.length > 0) usable.push(record);
    }
    if (usable.length === 0) return obstacles;
    const listed = yield* attempt(this.#ports.volumes());
    for (const record of usable) {
      const why = listed.ok
        ? unrecordedVolume(record, listed.value)
        : `the fleet was rebuilt, and the pools cannot be searched for a newer disk: ${reasonOf(listed.error)}`;
      if (why !== undefined) obstacles.set(record.guest, why);
    }
    return obstacles;
  }

  /** Returns why a record from before the rebuild may not describe the state that its guest last wrote. */
  #recordObstacle(record: StoredRecord | undefined): string | undefined {
    const { keeper, self } = this.#ports;
    if (keeper.isUndecided) return "this host was restored from a backup, and has not reached a quorum yet";
    if (keeper.awaited.length > 0)
      return `the fleet is being rebuilt, and a newer record may come from ${keeper.awaited.join(", ")}: restore or remove each`;
    if (record === undefined) return unknownState;
    const { record: highest = record, isDisputed, definedOn } = keeper.earlierGuest(record.guest) ?? {};
    const but = (problem: string) => `its record is from before the fleet was rebuilt, and ${problem}`;
    if (compareVersions(record, highest) < 0) return but("a newer one has not reached this host");
    if (isDisputed) return but("the hosts disagree on which one is its last");
    if (definedOn !== undefined) return but(`its domain on ${definedOn.join(", ")} may be newer`);
    if (keeper.rebuild?.hasStops !== true) return but("no backup says whether it was stopped");
    if (record.replicas !== undefined) return but("does not show which replica is current");
    const isLastHost = record.host === versionHost(self);
    if (record.applied && isLastHost) return undefined;
    // Releases up to 0.2.0+500fbbe recorded only the definition.
    if (record.serial === 0) return unknownState;
    // The guest may have continued on a copy of a local disk. If another host finds the very same disk, it is shared.
    if (storageOf(record).some(({ shared, ids }) => (!shared && isLastHost) || ids.length === 0))
      return but(`does not show that the data on ${record.host} is its newest copy`);
    const isOutdated = record.policy !== undefined && record.policy.stated !== this.#ports.statedText(record.guest);
    return isOutdated ? but("its promise has changed since") : undefined;
  }

  /** Warns of an empty disk, because a backup without records also lacks the directory of the real one. */
  *#unknownState(guest: GuestId): Task<string> {
    const path = this.#ports.builtDisk(guest);
    const [found] = path === undefined ? [] : yield* this.#ports.inspectDisks([sourceAt(path)]);
    if (found?.status.is !== "missing") return unknownState;
    return `the fleet was rebuilt without a record of it, and it would get an empty disk at ${path}: first restore that file or the setting volume_dir`;
  }

  /** No backup names a guest that was added after it. A disk that exists already may depend on the guest's lost TPM. */
  *#forgottenTpm(guest: GuestId): Task<string | undefined> {
    const ports = this.#ports;
    if (ports.keeper.rebuild === undefined || ports.records.get(guest) !== undefined) return undefined;
    const disks = ports.writesData(guest) && ports.creationOf(guest) === undefined ? ports.disksWithNewTpm(guest) : [];
    const found = disks.length === 0 ? [] : yield* ports.inspectDisks(disks);
    if (found.every(({ status, awaitsAcquire }) => status.is === "missing" && !awaitsAcquire)) return undefined;
    return "it would get a new TPM, but its disk may be from before the fleet was rebuilt";
  }

  #warnOfSavedFirmware(guest: GuestId): void {
    const record = this.#isUnproven(guest) ? this.recordOf(guest) : undefined;
    const saved = record?.applied === false ? record.firmware.filter(({ shared }) => !shared) : [];
    if (saved.length === 0) return;
    const what = saved.map(({ kind }) => firmwareNames[kind]).join(" and ");
    const text = `${guest} gets the last saved copy of its ${what}, because the fleet was rebuilt; later changes are lost`;
    this.#ports.log({ level: "warning", code: "GUEST_OTHER_DATA", guest, text });
  }
}

/** A move to a pool keeps the old disk, so only the new volume shows that a record is from before the move. */
function unrecordedVolume({ guest, xml, disks }: StoredRecord, volumes: readonly string[]): string | undefined {
  const recorded = [xml, ...disks.flatMap(({ backing }) => backing)];
  const found = volumes.find((name) => isVolumeFor(guest, name) && !recorded.some((text) => text.includes(name)));
  return found && `its record is from before the fleet was rebuilt, and lacks the volume ${found}, which may be newer`;
}
