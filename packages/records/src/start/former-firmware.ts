/**
 * Keeps a new guest from using an earlier one's UEFI variables and TPM. libvirt finds both by the guest's name or by its
 * UUID, which Berth derives from the name, and they remain on every host that the earlier guest has run on.
 */

import { endsWith, type GuestId, isRecordCurrent, type PromisedGuest } from "@berth/claims";
import {
  type FirmwareLocation,
  firmwareLocations,
  ownVariablesPath,
  parseXml,
  withFirmwareAt,
  writeXml,
} from "@berth/domain-xml";
import type { FoundFirmware } from "../disks.ts";
import { knownPlaces } from "../former-disks.ts";
import { guestsNamed } from "../identity/known-guests.ts";
import { type MeaningPorts, meaningOf, meantRecord } from "../identity/promise-meaning.ts";
import type { BasePorts, DiskPorts } from "../ports.ts";
import type { RecordStore } from "../record-store.ts";
import { idOf } from "../state-record.ts";
import type { Task } from "../task.ts";
import { uuidIn } from "../written-disks.ts";
import { firmwareNames } from "./firmware.ts";
import { hasNeverRun } from "./first-start.ts";

export interface FormerFirmwarePorts
  extends Pick<BasePorts, "guest" | "log">,
    Pick<DiskPorts, "inspectFirmware" | "readFirmware" | "installFirmware">,
    MeaningPorts {
  readonly records: MeaningPorts["records"] & Pick<RecordStore, "withFirmwareAt">;
  /** The guest's promise, if Berth builds its definition. */
  builtPromise(guest: GuestId): Pick<PromisedGuest, "mode" | "hasNoEarlierCopy"> | undefined;
  statedXml(guest: GuestId): string | undefined;
  definitionOf(guest: GuestId): Task<string | undefined>;
  define(guest: GuestId, xml: string, reason: string): Task;
  /** Renames a file or directory durably, and returns its new path. */
  setAside(path: string): Task<string>;
}

export class FormerFirmware {
  readonly #ports: FormerFirmwarePorts;
  /** The earlier guest's last epoch, for each guest whose first start has begun. A retry finds only its own files. */
  readonly #cleared = new Map<GuestId, number>();

  constructor(ports: FormerFirmwarePorts) {
    this.#ports = ports;
  }

  /** Runs on the owner, once the guest is defined and before its process is created. */
  *beforeStart(guest: GuestId): Task {
    const ports = this.#ports;
    if (meantRecord(ports, guest) !== undefined) return yield* this.leaveFormerName(guest);
    yield* this.#avoidRenamedGuests(guest);
    const epoch = ports.records.get(guest)?.epoch ?? 0;
    const [isNew, inherited] = [this.#isNew(guest), this.#inheritedPaths(guest)];
    if (!isNew && inherited.length === 0) return;
    if (!endsWith("firmware files", "succession") || this.#cleared.get(guest) === epoch) return;
    const defined = locationsIn((yield* ports.definitionOf(guest)) ?? "");
    const locations = defined.filter(({ path }) => (isNew || inherited.includes(path)) && !this.#isTaken(guest, path));
    if (locations.length === 0) return;
    const found = yield* ports.inspectFirmware(locations);
    for (const [index, { kind, path }] of locations.entries()) {
      const { shared, status } = found[index] as FoundFirmware;
      if (shared || status.is === "missing") continue;
      const kept = yield* ports.setAside(path);
      const text = `${guest} is new, so it starts without the ${firmwareNames[kind]} of an earlier guest: ${path} was moved to ${kept}`;
      ports.log({ level: "info", code: "DEFINITION", guest, text });
    }
    this.#cleared.set(guest, epoch);
  }

  /** Moves the variables of a renamed guest that is off, because libvirt gives their file to any domain of its former name. */
  *leaveFormerName(guest: GuestId): Task {
    const ports = this.#ports;
    const record = meantRecord(ports, guest);
    const names = record?.extension?.formerNames ?? [];
    // @until 0.7.0: without the tag, a host of release 0.5.0 may return the guest to the former path.
    if (record === undefined || names.length === 0 || ports.promisedId(guest) === undefined) return;
    const parse = parseXml((yield* ports.definitionOf(guest)) ?? "");
    const isNamed = ({ path }: FirmwareLocation) => names.some((name) => path.includes(`/${name}_VARS.`));
    const named = parse.ok ? firmwareLocations(parse.root).filter(isNamed) : [];
    const [state] = named.length === 0 ? [] : yield* ports.readFirmware(named);
    if (!parse.ok || state?.files === undefined || state.shared) return;
    const path = ownVariablesPath(state.path, idOf(record));
    yield* ports.installFirmware({ ...state, path });
    yield* ports.define(guest, writeXml(withFirmwareAt(parse.root, "nvram", path)), "it was renamed");
    if (!this.#isTaken(guest, state.path)) yield* ports.setAside(state.path);
  }

  onStarted(guest: GuestId): void {
    this.#cleared.delete(guest);
  }

  /** A guest that was renamed without a tag keeps the file of its former name, so the next one of that name needs another. */
  *#avoidRenamedGuests(guest: GuestId): Task {
    const ports = this.#ports;
    if (guestsNamed(ports, guest).every(({ name }) => name === guest)) return;
    const xml = (yield* ports.definitionOf(guest)) ?? "";
    const parse = parseXml(xml);
    const taken = locationsIn(xml).find(({ kind, path }) => kind === "nvram" && this.#isTaken(guest, path));
    if (!parse.ok || taken === undefined || ports.statedXml(guest)?.includes(taken.path)) return;
    const path = ownVariablesPath(taken.path, uuidIn(xml));
    const own = writeXml(withFirmwareAt(parse.root, "nvram", path));
    yield* ports.define(guest, own, `a guest that has had its name keeps ${taken.path}`);
  }

  #isTaken(guest: GuestId, path: string): boolean {
    return this.#ports.records
      .withFirmwareAt(path)
      .some((record) => record.guest !== guest && meantRecord(this.#ports, record.guest) !== undefined);
  }

  /**
   * Returns the earlier guest's paths that a stated definition would get only by its name. A definition that states the
   * path or an earlier UUID may be that of a restored guest, and the files are then its own.
   */
  #inheritedPaths(guest: GuestId): readonly string[] {
    const ports = this.#ports;
    const [stated, uuid, held] = [ports.statedXml(guest), ports.promisedUuid(guest), ports.records.get(guest)];
    if (stated === undefined || held === undefined || !isRecordCurrent(held, ports.guest(guest)?.record?.version))
      return [];
    const { off, formerUuids = [] } = held.extension ?? {};
    if (uuid !== undefined && [held.uuid, ...formerUuids].includes(uuid)) return [];
    const hasOtherDisks = !knownPlaces(held).some((place) => stated.includes(place));
    if (off !== "deleted" && !(off !== undefined && (hasOtherDisks || uuid === undefined))) return [];
    return locationsIn(held.xml).flatMap(({ path }) => (stated.includes(path) ? [] : path));
  }

  #isNew(guest: GuestId): boolean {
    const ports = this.#ports;
    const [promise, view, held] = [ports.builtPromise(guest), ports.guest(guest), ports.records.get(guest)];
    const isSuccessor =
      held !== undefined && isRecordCurrent(held, view?.record?.version) && meaningOf(ports, guest).is === "new";
    return promise !== undefined && (isSuccessor || hasNeverRun(promise, view, held));
  }
}

function locationsIn(xml: string): readonly FirmwareLocation[] {
  const parse = parseXml(xml);
  return parse.ok ? firmwareLocations(parse.root) : [];
}
