/** Many jobs, each held at its own point, which one fault strikes together. */
import { setTimeout as delay } from "node:timers/promises";
import type { JobItem } from "@berth/agent/status/items/job-items";
import type { Exit } from "../../support/fleet/client.ts";
import { until } from "../../support/until.ts";
import type { Point, Trace } from "./gate.ts";
import { markBlock } from "./observe.ts";
import type { Rehearsal } from "./rehearse.ts";
import { forEach, type Site, type Subject, timeoutMs } from "./site.ts";

export interface Case extends Subject, Rehearsal {
  readonly point: Point;
}

export interface Trial extends Case {
  readonly trace: Trace;
  readonly problems: string[];
  /** The guest's process before the command. */
  readonly process: string;
  /** The last point that the job had reported when the fault struck. */
  struckAt?: Point | undefined;
  /** Whether the guest ran, and wrote its mark, while the job was held. */
  isMarked?: boolean;
  /** Whether the job ended only after the fault was repaired. */
  hasWaited?: boolean;
  /** Whether the test has restarted the guest, as the job asked. */
  wasRestarted?: boolean;
  job?: JobItem | undefined;
  exit?: Exit;
}

export const mark = 7;

/** A waiting job is retried within this time. */
const retryMs = 6_000;
/** A job that reports no wait, but has not advanced for this long, is taken to wait for the repair too. */
const quietMs = 25_000;

export const hasEnded = ({ job }: Trial) => job !== undefined && job.state !== "running" && job.state !== "waiting";

/** Only a restart corrects a libvirtd that is wrong about a guest's images, and only an operator may decide on that. */
export const asksForRestart = ({ job, guest }: Trial) =>
  job?.state === "waiting" && job.reason?.includes(`run \`berth stop ${guest}\``) === true;

export class Round {
  readonly site: Site;
  readonly trials: readonly Trial[];

  constructor(site: Site, cases: readonly Case[]) {
    this.site = site;
    this.trials = cases.map((each) => ({
      ...each,
      trace: site.gate.trace(each.guest, each.point),
      process: site.processes.of(each.guest).join(),
      problems: [],
    }));
  }

  /** The trials that have not failed yet. */
  get open(): readonly Trial[] {
    return this.trials.filter(({ problems }) => problems.length === 0);
  }

  /** Runs each command up to its point. @param isRemote types the commands on h1, so that they outlive h2 */
  async begin(isRemote: boolean): Promise<void> {
    const { site } = this;
    await this.each(async (trial) => {
      const { guest, command, trace } = trial;
      if (command.isStopped) await site.berth(`stop ${guest} --yes`);
      const client = site.client(isRemote && command.disks.length > 0 ? site.signer : site.owner);
      void client.run(await site.lineOf(trial)).then((exit) => Object.assign(trial, { exit }));
      await until("the job reaches its point", () => trace.isHeld || trial.exit, timeoutMs, 50);
      if (!trace.isHeld) throw new Error("the command ended before its point");
      // Once its shutdown is ordered, the guest may end at any time.
      if (/stop|retire/.test(trace.points[0]?.step ?? "") && trace.points.length > 1) return;
      trial.isMarked = (await site.locate(guest)).state === "running";
      if (trial.isMarked) await site.write(guest, 0, mark, markBlock);
    });
    const racing = this.open.filter(({ point }) => point.moment === "racing");
    for (const { trace, point } of racing) trace.runTo({ ...point, moment: "after" });
    const endMs = performance.now() + 2_000 * Math.random();
    while (
      racing.length > 0 &&
      2 * racing.filter(({ trace }) => trace.isHeld).length < racing.length &&
      performance.now() < endMs
    )
      await delay(5);
    for (const trial of this.trials) trial.struckAt = trial.trace.points.at(-1);
  }

  release(): void {
    for (const { trace } of this.trials) trace.runTo(undefined);
  }

  /** Releases the jobs while the fault lasts, and waits until they get no further. */
  async runUntilBlocked(): Promise<void> {
    this.release();
    let [last, sinceMs] = ["", 0];
    const waits = ({ job }: Trial) => job?.state === "waiting" && this.site.fleet.host(job.host).isUp;
    const isBlocked = async () => {
      await this.readJobs();
      const now = this.open.map((trial) => `${hasEnded(trial)} ${trial.trace.points.at(-1)?.index}`).join();
      if (now !== last) [last, sinceMs] = [now, performance.now()];
      const allWait = this.open.every((trial) => hasEnded(trial) || waits(trial));
      return this.open.every(hasEnded) || performance.now() - sinceMs > (allWait ? retryMs : quietMs);
    };
    await until("the jobs end or wait", isBlocked, 2 * timeoutMs, 500);
    for (const trial of this.open) trial.hasWaited = !hasEnded(trial);
  }

  async readJobs(): Promise<void> {
    const jobs = await this.site.jobs();
    for (const trial of this.trials) trial.job = jobs.find(({ id }) => id === trial.trace.id) ?? trial.job;
  }

  /** An error fails only its own trial. */
  async each(work: (trial: Trial) => Promise<unknown>): Promise<void> {
    await forEach(this.open, (trial) => work(trial).catch((error) => trial.problems.push(String(error))));
  }

  /**
   * Repeats a check for each trial until it finds no problem. Fails the remaining trials once none has passed for
   * `withinMs`, so that the limit does not depend on how many share the machine.
   */
  async eventually(
    check: (trial: Trial) => string | false | Promise<string | false>,
    { withinMs = 45_000, refresh = () => this.readJobs() } = {},
  ): Promise<void> {
    for (let left = this.open, sinceMs = performance.now(); left.length > 0; ) {
      await refresh();
      const problems = await forEach(left, (trial) => Promise.resolve(check(trial)).catch(String));
      if (problems.some((problem) => !problem)) sinceMs = performance.now();
      if (performance.now() - sinceMs > withinMs) {
        for (const [index, trial] of left.entries()) trial.problems.push(String(problems[index]));
        return;
      }
      left = left.filter((_, index) => problems[index]);
      if (left.length > 0) await delay(1_000);
    }
  }
}
