import type { DeadManObservation, FrozenGuest, FrozenState } from "../../src/base/dead-man-types.ts";
import type { StopVerdict } from "../../src/base/guard.ts";
import type { HoldbackState, StoragePath, UnlistedGuest } from "../../src/base/holdback-types.ts";
import type { DeadManFeed, FeedGuest } from "../../src/base/ready.ts";
import { holderRemainingMs } from "../../src/base/time.ts";
import { type DeadMan, DeadManLoop, type DeadManPorts } from "../../src/index.ts";
import { createDeadManWith, productionRules, type Rules } from "../../src/testing.ts";

export const process = { pid: 7, startTicks: 99 };
export const guest = (name: string, change: Partial<FeedGuest> = {}): FeedGuest => ({
  guest: name,
  uuid: name,
  process,
  resumeInFlight: false,
  onIsolated: { kind: "pause" },
  ...change,
});
export const feed = (deadlineMs: number, guests: readonly FeedGuest[], bootId = "b1"): DeadManFeed => ({
  bootId,
  deadline: { bootMs: deadlineMs, monoMs: deadlineMs },
  killMs: 500,
  stopMs: 1_000,
  pollMs: 100,
  guests,
});

/** Runs a dead-man against a table of fake guest states. Calls return immediately unless they are set to hang. */
export class DeadManFixture {
  readonly loop: DeadManLoop;
  file: DeadManFeed | undefined;
  states = new Map<string, DeadManObservation["state"]>();
  /** Calls of these kinds do nothing and do not return, until {@link release}. */
  hanging = new Set<"suspend" | "let-go" | "block" | "unblock">();
  cannotReleaseLocks = false;
  kernelStorage = false;
  storagePaths: readonly StoragePath[] | undefined;
  /** The addresses that are blocked. */
  blocked = new Set<string>();
  /** Why blocks can be neither added nor removed. */
  blockProblem: string | undefined;
  unlisted: readonly UnlistedGuest[] = [];
  verdict: StopVerdict | undefined;
  /** The state that a process shows after the freeze signal; undefined if the driver refuses to freeze. */
  frozen: FrozenState | undefined = { kind: "frozen", storage: "waits", holdsLocks: true };
  readonly machine: DeadMan;
  log: string[] = [];
  notes: string[] = [];
  #now = clock(0);
  #fedMs: number | undefined;
  /** The device is fed between two polls if the first has given a lasting verdict. */
  #wasStopped = false;
  #held: (() => void)[] = [];

  constructor(
    file: DeadManFeed | undefined,
    atMs: number,
    guests: readonly string[] = [],
    bootId = "b1",
    frozen: readonly FrozenGuest[] = [],
    { holdback, rules }: { readonly holdback?: HoldbackState | undefined; readonly rules?: Partial<Rules> } = {},
  ) {
    this.machine = createDeadManWith({ ...productionRules, ...rules });
    this.file = file;
    for (const { address } of holdback?.guests.flatMap(({ paths }) => paths) ?? []) this.blocked.add(address);
    for (const g of file?.guests ?? guests.map((name) => guest(name))) this.states.set(g.guest, "running");
    this.loop = new DeadManLoop({ machine: this.machine, ports: this.#ports() });
    this.#now = clock(atMs);
    this.loop.start(bootId, guests, frozen, holdback);
  }

  /** @returns whether the watchdog device has been fed within the last K */
  poll(atMs: number, monoMs = atMs): boolean {
    this.#now = clock(atMs, monoMs);
    this.loop.poll();
    return atMs - (this.#fedMs ?? atMs) < (this.file?.stopMs ?? 1_000);
  }

  /** Polls every 50 ms. @returns whether the watchdog was fed throughout */
  advance(fromMs: number, toMs: number): boolean {
    let fed = true;
    for (let at = fromMs; at <= toMs; at += 50) fed = this.poll(at) && fed;
    return fed;
  }

  release(): void {
    this.hanging.clear();
    for (const work of this.#held.splice(0)) work();
  }

  #ports(): DeadManPorts {
    const record = (what: string) => this.log.push(`${this.#now.bootMs} ${what}`);
    const call = (kind: "suspend" | "let-go", name: string, work: () => void) => {
      record(`${kind} ${name}`);
      if (this.hanging.has(kind)) this.#held.push(work);
      else work();
    };
    const unlessHanging = (kind: "block" | "unblock", work: () => void) =>
      this.hanging.has(kind) ? this.#held.push(work) : work();
    return {
      now: () => this.#now,
      wakeAt: () => {},
      killTools: () => false,
      readFeed: () => this.file,
      observe: (done) => {
        const { kernelStorage, storagePaths } = this;
        const living = [...this.states].filter(([, state]) => state !== "off");
        done(
          living.map(([name, state]) => ({
            guest: name,
            state,
            process,
            kernelStorage,
            ...(storagePaths && { storagePaths }),
          })),
        );
      },
      suspend: (name, done) =>
        call("suspend", name, () => {
          if (this.states.get(name) === "running") this.states.set(name, "paused");
          done("done");
        }),
      releaseDisks: (name, done) => call("let-go", name, () => done(this.cannotReleaseLocks ? "failed" : "done")),
      sever: (name) => record(`sever ${name}`),
      kill: ({ guest: name }) => record(`kill ${name}`),
      freezer: {
        freeze: (name) => {
          record(`freeze ${name}`);
          return this.frozen && process;
        },
        inspect: () => this.frozen ?? { kind: "gone" },
        thaw: (name) => record(`thaw ${name}`),
      },
      blocker: {
        block: (paths, _isNew, done) =>
          unlessHanging("block", () => {
            const missing = paths.filter(({ address }) => !this.blocked.has(address));
            if (this.blockProblem !== undefined) return done({ missing, problem: this.blockProblem });
            for (const { address } of paths) this.blocked.add(address);
            done({ missing });
          }),
        unblock: (paths, done) =>
          unlessHanging("unblock", () => {
            if (this.blockProblem === undefined) for (const { address } of paths) this.blocked.delete(address);
            done(this.blockProblem);
          }),
        findUnlisted: (done) => done(this.unlisted),
      },
      publish: (verdict, now) => {
        this.verdict = verdict;
        const leftMs = this.file === undefined ? 0 : holderRemainingMs(this.file.deadline, now);
        if (leftMs > 0) this.#fedMs = now.bootMs + leftMs;
        else if (verdict !== undefined || this.#fedMs === undefined || this.#wasStopped) this.#fedMs = now.bootMs;
        this.#wasStopped = verdict?.untilMs === Number.POSITIVE_INFINITY;
      },
      log: ({ code, text }) => this.notes.push(`${code} ${text}`),
    };
  }
}

export const clock = (bootMs: number, monoMs = bootMs) => ({ bootMs, monoMs });
