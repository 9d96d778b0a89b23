/** Storage in memory for the snapshot jobs, and a driver that interrupts them at each of their port calls. */
import assert from "node:assert/strict";
import type { FoundDisk } from "../../../src/disks.ts";
import type { GuestPlace, JobOverlay, OverlayPorts, Recovered } from "../../../src/jobs/storage/snapshot-ports.ts";
import { immediately, type Outcome, type Task } from "../../../src/task.ts";

export interface Image {
  blocks: Record<string, number>;
  modifiedMs: number;
  base?: string;
}

export const directory = { shared: true, ids: ["nas"], mount: "/vm" };

export const overlays: readonly JobOverlay[] = ["a", "b"].map((target) => ({
  target,
  directory,
  path: `/vm/${target}.s`,
  base: `/vm/${target}`,
  baseFormat: "raw",
}));

export const port =
  <Args extends unknown[], Value>(work: (...args: Args) => Value) =>
  (...args: Args) =>
    immediately(() => work(...args));

export const effect = <Args extends unknown[]>(work: (...args: Args) => unknown) =>
  port((...args: Args) => void work(...args));

export class Storage {
  readonly files = new Map<string, Image>(
    overlays.map(({ base }) => [base, { blocks: { 0: 0, 1: 0 }, modifiedMs: 0 }]),
  );
  readonly warnings: string[] = [];
  isMounted = true;
  isCancelled = false;
  nowMs = 0;

  image(path: string): Image {
    const image = this.files.get(path);
    if (image === undefined) throw new Error(`${path} is missing`);
    return image;
  }

  write(path: string, blocks: Image["blocks"]): void {
    Object.assign(this.image(path), { blocks: { ...this.image(path).blocks, ...blocks }, modifiedMs: ++this.nowMs });
  }

  readonly common = {
    guestWord: "db",
    inspect: port((path: string): FoundDisk => {
      const [image, present] = [this.files.get(path), { ...directory, status: { is: "present" } } as const];
      if (this.isMounted && path === "/vm") return present;
      if (!this.isMounted || image === undefined) return { status: { is: "missing" }, shared: false, ids: [] };
      return { ...present, inode: "1", stamp: { bytes: 1, modifiedMs: image.modifiedMs } };
    }),
    remove: effect((paths: readonly string[]) => paths.map((path) => this.files.delete(path))),
    warn: (text: string) => void this.warnings.push(text),
    checkCancelled: () => {
      if (this.isCancelled) throw new Error("cancelled");
    },
  };
}

type Disks = Record<string, string[]>;

/** A guest with two disks that writes between any two port calls, and the snapshot metadata of its host. */
export class OverlayWorld extends Storage {
  place: GuestPlace = "running";
  live: Disks = { a: ["/vm/a"], b: ["/vm/b"] };
  next: Disks = { ...this.live };
  snapshot: "complete" | "merging" | undefined;
  recorded = this.state();
  mayCreate = true;
  readonly drafts = new Set<string>();
  readonly written: Image["blocks"] = { 0: 0, 1: 0 };

  state() {
    return { next: { ...this.next }, snapshot: this.snapshot };
  }

  read(chain: readonly string[]): Image["blocks"] {
    return Object.assign({}, ...chain.toReversed().map((path) => this.image(path).blocks));
  }

  tick(): void {
    if (this.place === "elsewhere" && this.canStart()) this.place = "running";
    if (this.place !== "running") return;
    this.written[0] = this.nowMs + 1;
    for (const [top = ""] of Object.values(this.live)) this.write(top, { 0: this.written[0] });
  }

  canStart(): boolean {
    return Object.values(this.next).every((chain) => chain.every((path) => this.files.has(path)));
  }

  failOver(): void {
    this.place = "elsewhere";
    this.snapshot = this.recorded.snapshot;
    this.live = { ...this.recorded.next };
    this.next = { ...this.recorded.next };
    if (this.canStart()) this.requireWrites();
  }

  requireWrites(): void {
    for (const chain of Object.values(this.next)) assert.deepEqual(this.read(chain), this.written);
  }

  readonly overlayPorts: OverlayPorts = {
    ...this.common,
    locate: port(() => this.place),
    record: port(() => {
      this.recorded = this.state();
    }),
    chains: port(() => new Map(Object.entries(this.place === "running" ? this.live : this.next))),
    createOverlay: (overlay) => this.#createOverlay(overlay),
    removeDraft: effect(({ path }) => this.drafts.delete(path)),
  };

  *#createOverlay({ path, base }: JobOverlay): Task<boolean> {
    if (!this.mayCreate) return false;
    yield* immediately(() => this.drafts.add(path));
    return yield* immediately(() => {
      assert(!this.files.has(path));
      this.files.set(path, { blocks: {}, base, modifiedMs: this.image(base).modifiedMs });
      return this.drafts.delete(path);
    });
  }
}

export interface Scenario {
  run(): Task<unknown>;
  recover(): Task<Recovered>;
  /** What the guest and the other hosts do between two port calls. */
  tick(): void;
  failOver(): void;
  check(result: Recovered): void;
}

/** `error` stands for a full disk, a dead libvirtd or a lost quorum. The others kill the agent or its host. */
const faultPairs = [
  ["error", "error"],
  ["agent", "host"],
  ["host", "agent"],
] as const;

/**
 * Runs a task, and passes the number of each point before and after a port call to `onPoint`, which may fail that call.
 * @returns undefined if `onPoint` has ended the task by returning true
 */
export function drive<Value>(task: Task<Value>, onPoint: (point: number) => unknown): Outcome<Value> | undefined {
  let outcome: Outcome<unknown> = { ok: true, value: undefined };
  for (let point = 0; ; point += 2) {
    let step: ReturnType<typeof task.next>;
    try {
      step = outcome.ok ? task.next(outcome.value) : task.throw(outcome.error);
    } catch (error) {
      return { ok: false, error };
    }
    if (step.done) return { ok: true, value: step.value };
    try {
      if (onPoint(point) === true) return undefined;
      step.value((result) => {
        outcome = result;
      });
      if (onPoint(point + 1) === true) return undefined;
    } catch (error) {
      if (error instanceof assert.AssertionError) throw error;
      outcome = { ok: false, error };
    }
  }
}

export function finish<Value>(task: Task<Value>, between = () => {}): Value {
  const outcome = drive(task, between);
  if (outcome?.ok !== true) throw outcome?.error;
  return outcome.value;
}

/** @returns false if the task ended before that point */
function interrupt(
  scenario: Scenario,
  task: Task<unknown>,
  at: number,
  fault: (typeof faultPairs)[number][number],
): boolean {
  let isReached = false;
  drive(task, (point) => {
    if (point % 2 === 1) scenario.tick();
    if (point !== at) return false;
    isReached = true;
    if (fault === "error") throw new Error("no space left");
    return true;
  });
  if (fault === "host") scenario.failOver();
  scenario.tick();
  return isReached;
}

/** Interrupts the run at each point, and for each of those the recovery at each point. Returns the distinct results. */
export function interruptEverywhere(create: () => Scenario): readonly string[] {
  const whole = create();
  finish(whole.run(), () => whole.tick());
  whole.check("done");
  const results = new Set<string>();
  for (const [first, second] of faultPairs)
    for (let inRun = 0, isInRun = true; isInRun; inRun += 1)
      for (let inRecovery = 0, isInRecovery = true; isInRecovery; inRecovery += 1) {
        const scenario = create();
        try {
          isInRun = interrupt(scenario, scenario.run(), inRun, first);
          isInRecovery = interrupt(scenario, scenario.recover(), inRecovery, second);
          const result = finish(scenario.recover(), () => scenario.tick());
          scenario.check(result);
          results.add(typeof result === "string" ? result : "kept");
        } catch (cause) {
          throw new Error(`${first} at ${inRun} of the run, ${second} at ${inRecovery} of the recovery`, { cause });
        }
      }
  return [...results].sort();
}
