/** Tells the dead-man from which records a successor could start each guest that this host owns. */

import { mkdirSync } from "node:fs";
import { type GuestId, liveDisksIn, versionHost, type WatchedRecord, withRecord } from "@berth/claims";
import {
  firmwareStamp,
  readWatch,
  removeWatch,
  watchDirectory,
  watchedUuids,
  writeWatch,
} from "@berth/dead-man/switches/watch-files";
import { type Job, stepTraits } from "@berth/records/jobs/job";
import type { Recording } from "@berth/records/recorder/recorder";
import { isSameValue } from "@berth/records/same-value";
import type { StateRecord } from "@berth/records/state-record";
import { reasonOf } from "@berth/runtime/agent-error";
import type { HostContext } from "../../core/host-context.ts";
import type { Service } from "../../core/service.ts";
import type { StateRecordStore } from "./state-record-store.ts";

interface Dependencies extends Pick<HostContext, "agent" | "home" | "policy" | "ownership" | "eventLog"> {
  readonly records: Pick<StateRecordStore, "get">;
}

/** How often the voters' confirmation of a record is looked for. */
const confirmationMs = 100;

export class SwitchWatches implements Service {
  readonly tickMs = 30_000;
  openJobs: () => readonly Job[] = () => [];
  readonly #deps: Dependencies;
  readonly #unconfirmed = new Set<GuestId>();
  #timer: NodeJS.Timeout | undefined;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  isInOwnJob(guest: GuestId): boolean {
    return this.openJobs().some(
      ({ guests, steps, at }) =>
        guests[0] === guest &&
        steps.slice(0, at + 1).some(({ kind }) => stepTraits[kind].switches ?? stepTraits[kind].gives),
    );
  }

  async firmwareStamp(guest: GuestId): Promise<string | undefined> {
    const paths = localFirmware(this.#deps.records.get(guest));
    return paths.length === 0 ? undefined : firmwareStamp(paths);
  }

  /** @param recording set if the record was just compared with the guest */
  update(guest: GuestId, recording?: Recording): void {
    const { agent, home, records, ownership, eventLog } = this.#deps;
    const [record, view] = [records.get(guest), ownership.guest(guest)];
    this.#unconfirmed.delete(guest);
    if (record === undefined) return;
    if (record.host !== versionHost(home.self) || view?.owned !== true || view.isInGossipMode) {
      removeWatch(agent.runDir, record.uuid);
      return;
    }
    const before = readWatch(agent.runDir, record.uuid);
    const last = before?.records.at(-1);
    if (last === undefined && (recording?.isLive !== true || !record.disks.some(({ shared }) => shared))) return;
    const { isLive, firmwareStamp: stamp } = recording ?? { ...last, isLive: last?.disks.length !== 0 };
    const targets = recording ? liveDisksIn(recording.active ?? "").disks.map(({ target }) => target) : last?.targets;
    const latest = { ...this.#watched(record, isLive, stamp), ...(targets?.length && { targets }) };
    const confirmed = view.record?.isPending === false ? view.record.version : undefined;
    const kept = withRecord(before?.records ?? [], latest, confirmed);
    const firmware = localFirmware(record);
    const watch = { guest, uuid: record.uuid, firmware, isInOwnJob: this.isInOwnJob(guest), records: kept };
    if (kept.length > 1) this.#awaitConfirmation(guest);
    if (isSameValue(before, { ...watch, version: 1 })) return;
    try {
      mkdirSync(watchDirectory(agent.runDir), { recursive: true, mode: 0o700 });
      writeWatch(agent.runDir, watch);
    } catch (error) {
      const text = `the dead-man cannot be told of the disks of ${guest}: ${reasonOf(error)}`;
      eventLog.write({ level: "warning", code: "DEFINITION", guest, text });
    }
  }

  /** Ends the watches of the guests that this host no longer owns. */
  tick(): void {
    const { agent, ownership } = this.#deps;
    mkdirSync(watchDirectory(agent.runDir), { recursive: true, mode: 0o700 });
    for (const uuid of watchedUuids(agent.runDir)) {
      const guest = readWatch(agent.runDir, uuid)?.guest;
      if (guest === undefined || ownership.guest(guest)?.owned !== true) removeWatch(agent.runDir, uuid);
    }
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #watched(record: StateRecord, isLive: boolean, firmwareStamp: string | undefined): WatchedRecord {
    const { epoch, serial, host } = record;
    const shared = isLive ? record.disks.filter((disk) => disk.shared) : [];
    const image = isLive ? this.#imageOf(record) : undefined;
    return {
      version: { epoch, serial, host },
      disks: shared.map(({ target, source: { place } }) => ({ target, place })),
      ...(image !== undefined && { image }),
      ...(record.extension?.switching && { isSwitching: true }),
      ...(firmwareStamp !== undefined && { firmwareStamp }),
    };
  }

  #imageOf(record: StateRecord): string | undefined {
    return sharedImages(record, this.#deps.policy)[0];
  }

  #awaitConfirmation(guest: GuestId): void {
    this.#unconfirmed.add(guest);
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      for (const each of [...this.#unconfirmed]) this.update(each);
    }, confirmationMs);
  }
}

/** Returns the paths of the guest's image files on shared storage. */
export function sharedImages({ disks }: StateRecord, { resolveVolume }: HostContext["policy"]): readonly string[] {
  return disks.flatMap(({ source, shared }) => {
    const resolved = source.type === "volume" ? resolveVolume?.(source.place) : source;
    return shared && resolved?.type === "file" && !resolved.place.startsWith("/dev/") ? resolved.place : [];
  });
}

function localFirmware(record: StateRecord | undefined): readonly string[] {
  return record?.firmware.flatMap(({ path, shared }) => (shared ? [] : path)) ?? [];
}
