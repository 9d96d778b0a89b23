/** Three agents with imported guests, spread evenly, on which single changes are made and measured. */
import { totalOf } from "./call-counter.ts";
import { ProcessFleet, type ProcessFleetOptions } from "./process-fleet.ts";
import { peakMib, timesOf } from "./usage.ts";

/** The work that follows a change, such as its state record, ends within this time. */
const aftermathSeconds = 2;

export interface CpuSeconds {
  readonly command: number;
  /** By host. The command runs on the first. */
  readonly agents: readonly number[];
}

/** What one host did for a change. */
export interface ChangeCounts {
  /** How long the command took. The other counts include the periodic work of that time. */
  readonly commandMs: number;
  readonly calls: number;
  readonly diskLooks: number;
  readonly evaluations: number;
  readonly snapshots: number;
  readonly ballots: number;
  readonly syncs: number;
}

export class ChangingFleet {
  readonly #fleet: ProcessFleet;
  #guests: number;
  #resized = 0;

  private constructor(fleet: ProcessFleet, guests: number) {
    this.#fleet = fleet;
    this.#guests = guests;
  }

  static async start(
    directory: string,
    guests: number,
    options: Pick<ProcessFleetOptions, "checkout" | "countsCalls">,
  ): Promise<ChangingFleet> {
    await using starting = new AsyncDisposableStack();
    const fleet = starting.use(await ProcessFleet.start(directory, 2, { ...options, running: guests }));
    await fleet.push(guests);
    await fleet.untilRecorded(guests);
    await fleet.untilRecordsNamed();
    const changing = new ChangingFleet(fleet, guests);
    // The first change after an adoption also compares every definition for the first time.
    await changing.importGuest();
    await fleet.untilRecordsNamed();
    starting.move();
    return changing;
  }

  /** Pushes the import of all guests and one more. A push of own files is refused once {@link resizeGuest} has run. */
  async importGuest(): Promise<void> {
    await this.#fleet.push(++this.#guests);
    await this.#fleet.untilRecorded(this.#guests);
  }

  /** Changes another guest of the first host each time. */
  resizeGuest(): Promise<void> {
    return this.#fleet.berthAtTerminal(`set guest-${this.#resized++} --memory 256M --timeout 10m`);
  }

  get peakMib(): number {
    return Math.max(...this.#pids.map(peakMib));
  }

  get #pids(): number[] {
    return this.#fleet.hosts.map(({ daemons }) => daemons.running("agent")?.pid ?? 0);
  }

  async cpuOf(change: () => Promise<void>): Promise<CpuSeconds> {
    const read = () => [
      timesOf(process.pid).childSeconds,
      ...this.#pids.map((pid) => timesOf(pid)).map(({ ownSeconds, childSeconds }) => ownSeconds + childSeconds),
    ];
    const before = read();
    await change();
    await this.#fleet.measure("agent", aftermathSeconds);
    const [command = 0, ...agents] = read().map((seconds, index) => seconds - (before[index] ?? 0));
    return { command, agents };
  }

  /** Counts one `berth set` on each host. The agents must count their calls. */
  async countResize(): Promise<readonly ChangeCounts[]> {
    const { hosts } = this.#fleet;
    const workBefore = await Promise.all(hosts.map((host) => host.work()));
    const takeCalls = () => Promise.all(hosts.map((host) => host.takeCalls()));
    await takeCalls();
    const beganMs = performance.now();
    await this.resizeGuest();
    const commandMs = performance.now() - beganMs;
    await this.#fleet.measure("agent", aftermathSeconds);
    const taken = await takeCalls();
    const workAfter = await Promise.all(hosts.map((host) => host.work()));
    return taken.map((calls, index) => {
      const added = (name: "ballots" | "syncs") => (workAfter[index]?.[name] ?? 0) - (workBefore[index]?.[name] ?? 0);
      return {
        calls: totalOf(calls),
        commandMs,
        diskLooks: calls.classifyDisk ?? 0,
        evaluations: calls.evaluatePolicy ?? 0,
        snapshots: calls.takeSnapshot ?? 0,
        ballots: added("ballots"),
        syncs: added("syncs"),
      };
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#fleet[Symbol.asyncDispose]();
  }
}
