/**
 * Keeps the barriers of `switch-barriers.ts` on the guests' storage, and pauses a guest whose switch has none. libvirt
 * sends no event before a switch, but it rewrites a guest's status file when a snapshot or a block job begins.
 */
import { type FSWatcher, mkdirSync, watch } from "node:fs";
import { join } from "node:path";
import {
  beginsSwitch,
  type GuestId,
  hasUnmarkedSwitch,
  type LiveDisks,
  liveDisksIn,
  recordingMs,
  type SwitchBarrier,
  type SwitchWatch,
  wantedBarriers,
} from "@berth/claims";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { SwitchPause, type SwitchPausePorts } from "./switch-pause.ts";
import { firmwareStamp, readWatch, watchDirectory, watchedUuids } from "./watch-files.ts";

export interface WatcherDependencies extends SwitchPausePorts {
  readonly runDir: string;
  /** Has libvirt's status files. */
  readonly statusDirectory: string;
  /** False once the dead-man stops the guest, which can write its firmware state without the guest's doing. */
  mayExecute(guest: GuestId): boolean;
  changeBarrier(image: string, barrier: SwitchBarrier | undefined): Promise<void>;
}

const retryMs = 1_000;

export class SwitchWatcher {
  readonly #deps: WatcherDependencies;
  readonly #byUuid = new Map<string, WatchedSwitches>();
  #watchers: FSWatcher[] = [];

  constructor(deps: WatcherDependencies) {
    this.#deps = deps;
  }

  start(): void {
    const { runDir } = this.#deps;
    mkdirSync(watchDirectory(runDir), { recursive: true, mode: 0o700 });
    this.#watchers = watchAll([watchDirectory(runDir)], (name) => name.includes(".") || this.#onWatchChanged(name));
    for (const uuid of watchedUuids(runDir)) this.#onWatchChanged(uuid);
  }

  /** The guests that must stay paused until their change of disks is recorded. */
  get paused(): readonly GuestId[] {
    return [...this.#byUuid.values()].flatMap(({ name, pause }) => (pause.isInForce ? name : []));
  }

  stop(): void {
    for (const watcher of this.#watchers) watcher.close();
    for (const guest of this.#byUuid.values()) guest.stop();
  }

  #onWatchChanged(uuid: string): void {
    const [wanted, known] = [readWatch(this.#deps.runDir, uuid), this.#byUuid.get(uuid)];
    if (wanted === undefined) {
      // The barriers stay, because the guest may have been taken from this host.
      known?.stop();
      this.#byUuid.delete(uuid);
      return;
    }
    // At boot, the directory does not exist before libvirt has started.
    if (this.#watchers.length < 2)
      this.#watchers.push(...watchAll([this.#deps.statusDirectory], (name) => this.#onStatusChanged(name)));
    const guest = known ?? new WatchedSwitches(this.#deps, wanted);
    this.#byUuid.set(uuid, guest);
    guest.update(wanted);
  }

  #onStatusChanged(name: string): void {
    if (!name.endsWith(".xml")) return;
    const changed = name.slice(0, -".xml".length);
    for (const guest of this.#byUuid.values()) if (guest.name === changed) guest.readStatus();
  }
}

class WatchedSwitches {
  readonly pause: SwitchPause;
  readonly #deps: WatcherDependencies;
  #watch: SwitchWatch;
  /** Kept when the guest's process ends, because its last disks may still be unrecorded. */
  #live: LiveDisks = { disks: [], isSnapshotting: false };
  #firmwareWatchers: FSWatcher[] = [];
  #firmwareTimer: NodeJS.Timeout | undefined;
  #overdueStamp: string | undefined;
  /** The content of each barrier that may exist, by its image. It is empty after a failed write. */
  readonly #placed = new Map<string, string>();
  #isWriting = false;
  #hasFailed = false;
  #isWriteLate = false;
  /** Somebody else has begun a switch while one of Berth's jobs was open. */
  #hasForeignSwitch = false;
  #isStopped = false;

  constructor(deps: WatcherDependencies, initial: SwitchWatch) {
    this.#deps = deps;
    this.#watch = initial;
    this.pause = new SwitchPause(deps);
  }

  get name(): GuestId {
    return this.#watch.guest;
  }

  update(next: SwitchWatch): void {
    // The fleet keeps up with the firmware state, so the wait begins anew.
    if (next.records[0]?.firmwareStamp !== this.#watch.records[0]?.firmwareStamp) {
      clearTimeout(this.#firmwareTimer);
      [this.#firmwareTimer, this.#overdueStamp] = [undefined, undefined];
    }
    this.#hasForeignSwitch &&= next.isInOwnJob;
    this.#watch = { ...next, isInOwnJob: next.isInOwnJob && !this.#hasForeignSwitch };
    const before = this.#firmwareWatchers;
    this.#firmwareWatchers = watchAll(next.firmware, () => this.#onFirmwareChanged());
    for (const watcher of before) watcher.close();
    this.readStatus();
    if (next.firmware.length > 0) this.#onFirmwareChanged();
  }

  readStatus(): void {
    if (this.#isStopped) return;
    const status = readOrUndefined(join(this.#deps.statusDirectory, `${this.name}.xml`));
    const isOwn = status?.includes(`<uuid>${this.#watch.uuid}</uuid>`) === true;
    if (isOwn) this.#noteDisks(liveDisksIn(status));
    const isRunning = isOwn && status.includes("<domstatus state='running'");
    const isUnmarked = hasUnmarkedSwitch(this.#watch, this.#live, this.#hasFailed || this.#isWriteLate);
    this.pause.update(this.#watch, isUnmarked, isRunning);
    void this.#converge();
  }

  stop(): void {
    this.#isStopped = true;
    this.pause.stop();
    clearTimeout(this.#firmwareTimer);
    for (const watcher of this.#firmwareWatchers) watcher.close();
  }

  #noteDisks(live: LiveDisks): void {
    if (this.#watch.isInOwnJob && beginsSwitch(this.#live, live) && !this.#deps.hasAgent()) {
      this.#hasForeignSwitch = true;
      this.#watch = { ...this.#watch, isInOwnJob: false };
    }
    this.#live = live;
  }

  #onFirmwareChanged(): void {
    if (this.#firmwareTimer !== undefined || !this.#deps.mayExecute(this.name)) return;
    const timer = setTimeout(async () => {
      const stamp = await firmwareStamp(this.#watch.firmware);
      if (this.#firmwareTimer !== timer) return;
      this.#firmwareTimer = undefined;
      const confirmed = this.#watch.records[0]?.firmwareStamp;
      if (confirmed !== undefined) this.#overdueStamp = stamp === confirmed ? undefined : stamp;
      await this.#converge();
    }, recordingMs);
    this.#firmwareTimer = timer;
  }

  /** Makes one change at a time, so that a removal cannot overtake the write of a later barrier. */
  async #converge(): Promise<void> {
    if (this.#isWriting || this.#isStopped) return;
    const wanted = wantedBarriers(this.#watch, this.#live, this.#overdueStamp);
    const image = [...wanted.keys(), ...this.#placed.keys()].find(
      (each) => JSON.stringify(wanted.get(each)) !== this.#placed.get(each),
    );
    if (image === undefined) return;
    this.#isWriting = true;
    const barrier = wanted.get(image);
    const lateTimer = setTimeout(() => {
      this.#isWriteLate = true;
      this.readStatus();
    }, recordingMs);
    try {
      await this.#deps.changeBarrier(image, barrier);
      if (barrier === undefined) this.#placed.delete(image);
      else this.#placed.set(image, JSON.stringify(barrier));
      this.#hasFailed = false;
    } catch (error) {
      this.#placed.set(image, "");
      const text = `${this.name}: the barrier beside ${image} cannot be changed: ${(error as Error).message}`;
      if (!this.#hasFailed) this.#deps.log({ level: "alarm", code: "BARRIER_FAILED", guest: this.name, text });
      this.#hasFailed = true;
      this.readStatus();
      await new Promise((resolve) => setTimeout(resolve, retryMs).unref());
    }
    clearTimeout(lateTimer);
    this.#isWriting = false;
    this.#isWriteLate = false;
    this.readStatus();
  }
}

/** Skips a path that does not exist. */
function watchAll(paths: readonly string[], onChange: (name: string) => unknown): FSWatcher[] {
  return paths.flatMap((path) => {
    try {
      return [watch(path, { persistent: false }, (_, name) => onChange(name ?? "")).on("error", () => {})];
    } catch {
      return [];
    }
  });
}
