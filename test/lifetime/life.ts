/** Performs steps on one fleet, and judges the fleet after each. */
import { appendFileSync } from "node:fs";
import type { JobItem } from "@berth/agent/status/items/job-items";
import type { Exit } from "../support/fleet/client.ts";
import { until } from "../support/until.ts";
import { imageAt, isOfFirmware } from "./oracle/disks.ts";
import type { Model } from "./oracle/model.ts";
import { Oracle, type Report } from "./oracle/oracle.ts";
import { overlaps, runOf } from "./oracle/processes.ts";
import { OwnershipRules } from "./ownership-rules.ts";
import { send } from "./site/send.ts";
import type { Site } from "./site/site.ts";
import {
  acceptUnprovenGuests,
  checkEvents,
  checkFindings,
  disagreements,
  followRemedies,
  giveUpSnapshots,
} from "./status-rules.ts";
import { type Context, isSensible, mustRefuse, type Step, situationOf, stepText } from "./steps/step.ts";

export type Outcome = "done" | "refused" | "waits";

/** A host's view of the previous step may lag, so a refusal counts only if it lasts this long. */
const refusalMs = 12_000;
/** How long the operator waits for something that a degraded fleet need not do. */
const patienceMs = 8_000;
const isOpen = ({ state }: JobItem) => state === "running" || state === "waiting";

export class Life {
  readonly #site: Site;
  readonly #model: Model;
  readonly #report: Report;
  readonly #oracle: Oracle;
  readonly #ownership: OwnershipRules;
  readonly #goals = new Map<string, () => boolean | Promise<boolean>>();
  /** What each open job does to the model when it ends. */
  readonly #openJobs = new Map<string, (isDone: boolean) => void>();
  /** When each outstanding change was first seen. */
  #outstanding = new Map<string, number>();
  readonly #watch: NodeJS.Timeout;

  constructor(site: Site, model: Model, report: Report) {
    this.#site = site;
    this.#model = model;
    this.#report = report;
    this.#oracle = new Oracle(model, site.equipment, report);
    this.#ownership = new OwnershipRules(site, model, report);
    const { equipment } = site;
    site.log = (text) => appendFileSync(`${equipment.folder}/commands.log`, `${new Date().toISOString()} ${text}\n`);
    equipment.onWatchdog?.((host) => {
      if (model.fault?.host !== host.name || model.fault.kind !== "cut off")
        report("restart", `the watchdog device has reset ${host.name}`);
      model.fault = { ...model.fault, kind: "dead", host: host.name };
      void host.powerCut().then(() => equipment.cutOff(undefined));
    });
    // The hosts are not read at one instant, so an overlap counts only if the next sample has it too.
    let earlier: readonly string[] = [];
    this.#watch = setInterval(() => {
      const found = overlaps(site.processes());
      for (const text of found) if (earlier.includes(text)) report("two writers", text);
      earlier = found;
    }, 100);
  }

  async begin(): Promise<void> {
    await this.#oracle.begin();
    await this.#site.setUp();
  }

  /** @throws Error if the fleet does not reach the expected state, after which the sequence cannot go on */
  async perform(step: Step): Promise<Outcome> {
    const [site, model] = [this.#site, this.#model];
    site.log(`=== ${stepText(step)}`);
    const [policy, hadJobs] = [await site.policyNumber(step.terminal), this.#openJobs.size > 0];
    const began = new Date();
    const mustSucceed = model.isCalm && isSensible(step, model) && !mustRefuse(step, model);
    const endMs = performance.now() + refusalMs * site.equipment.slowness;
    const attempt = async () => {
      const result = await this.#attempt(step);
      if (result.outcome !== "refused" || !mustSucceed || step.kind.mayRefuse?.test(result.output)) return result;
      if (model.explainsRefusal(step.values.guest ?? "", result.output)) return result;
      if (performance.now() < endMs) return undefined;
      this.#report("refusal", result.output);
      return result;
    };
    const { outcome, plan, isSent } = await until("the step ends", attempt, Number.POSITIVE_INFINITY, 1_500);
    // A script skips the dry run, so the command itself must refuse too.
    if (isSent === false && (await send(site, step, model, false)).code === 0)
      throw new Error(`the command was accepted, although its dry run was refused: ${plan}`);
    await this.#eventually("the fleet settles", () => this.#awaited());
    await this.#oracle.checkGuests(site.processes());
    const { created, deleted } = await this.#oracle.checkFiles(site.processes());
    await this.#ownership.check(step.terminal);
    await checkFindings(site, model, this.#report);
    await checkEvents(site, model, began, this.#report);
    const number = await site.policyNumber(step.terminal);
    if (number !== model.policies.at(-1)?.number && number > 0) model.recordPolicy(number);
    if (hadJobs) return outcome;
    if (outcome === "refused" && (number !== policy || created.length > 0))
      this.#report("refused change", `the refused command has left policy ${number} and the files [${created}]`);
    if (outcome === "done" && plan !== "") this.#comparePlan(step, plan, created, deleted);
    return outcome;
  }

  async #attempt(step: Step): Promise<{ outcome: Outcome; output: string; plan: string; isSent?: false }> {
    const [site, model] = [this.#site, this.#model];
    const dryRun = step.kind.hasDryRun && (await this.#dryRun(step));
    const plan = dryRun?.output ?? "";
    if (dryRun && dryRun.code !== 0) return { outcome: "refused", output: plan, plan, isSent: false };
    const expect: Context["expect"] = (what, holds) => this.#goals.set(what, holds);
    const context: Context = { ...situationOf(step, model), site, plan, expect, report: this.#report };
    if (dryRun) step.kind.checkPlan?.(context);
    const { exit, job } = step.kind.job
      ? await this.#runJob(step)
      : { exit: await (step.kind.procedure?.(context) ?? send(site, step, model, false)), job: undefined };
    const output = `${exit?.output ?? ""}${job?.error?.message ?? ""}`;
    const apply = () => step.kind.effect?.({ ...context, plan: plan || output });
    if (exit) this.#checkCrash(exit);
    if (job !== undefined && isOpen(job)) {
      this.#openJobs.set(job.id, (isDone) => {
        if (isDone) apply();
        // A job that is undone may already have shut its guest down, as its plan said.
        else if (plan.includes(`${job.guest} is then shut down`)) model.guest(job.guest).mayRestart = true;
      });
      for (const name of [job.guest, ...job.guests]) model.busy.add(name);
      return { outcome: "waits", output, plan };
    }
    const guest = model.guests.get(job?.guest ?? "");
    if (job?.state === "done" && exit === undefined && model.isCalm && guest && !model.shouldRun(guest))
      this.#report("stuck", `the job is done and ${guest.name} is to stay off, but the command does not return`);
    if (job ? job.state !== "done" : (exit?.code ?? 0) !== 0) return { outcome: "refused", output, plan };
    apply();
    return { outcome: "done", output, plan };
  }

  async #dryRun(step: Step): Promise<Exit> {
    const state = async () =>
      [await this.#site.policyNumber(step.terminal), ...(await this.#site.equipment.list()).keys()].join(" ");
    const [before, exit, after] = [await state(), await send(this.#site, step, this.#model, true), await state()];
    this.#checkCrash(exit);
    if (before !== after && this.#openJobs.size === 0)
      this.#report("dry run", `it has changed "${before}" to "${after}"`);
    return exit;
  }

  /** The API has the status 500 for a storage that fails too. */
  #checkCrash({ code, output }: Exit): void {
    if (code === "crashed" || (code === 500 && !this.#model.explainsRefusal("", output))) this.#report("crash", output);
  }

  /** The operator walks away from a job that waits. A calm fleet must finish it. */
  async #runJob(step: Step): Promise<{ exit: Exit | undefined; job: JobItem | undefined }> {
    const { timeoutMs, equipment } = this.#site;
    const jobs = async () =>
      (await this.#site.list<JobItem>(step.terminal, "jobs")).filter(({ operator }) => !operator.endsWith("schedule"));
    const known = (await jobs()).map(({ id }) => id);
    const leaveMs = performance.now() + (this.#model.isCalm ? timeoutMs : patienceMs * equipment.slowness);
    let exit: Exit | undefined;
    void send(this.#site, step, this.#model, false)
      .catch((error): Exit => ({ code: "crashed", output: String(error) }))
      .then((result) => {
        exit = result;
      });
    const probe = async () => {
      const seen = { exit, job: (await jobs()).find(({ id }) => !known.includes(id)) };
      const hasEnded = seen.exit !== undefined && !(seen.job && isOpen(seen.job));
      return (hasEnded || (seen.job !== undefined && performance.now() > leaveMs)) && seen;
    };
    return until("the command ends or has a job", probe, 2 * timeoutMs, equipment.pollMs);
  }

  #comparePlan(step: Step, plan: string, created: readonly string[], deleted: readonly string[]): void {
    // The name of a volume contains the id of its job, which a dry run does not have yet.
    const images = (paths: readonly string[] | null) =>
      (paths ?? [])
        .filter((path) => !path.endsWith(".owner") && !isOfFirmware(path))
        .map(imageAt)
        .map((path) => path.replace(/-[\da-f]{8}\b/, ""))
        .sort()
        .join(" ");
    const compare = (verb: string, said: string, found: string) =>
      said === found || this.#report("dry run", `it said that [${said}] would be ${verb}, but [${found}] was`);
    if (step.kind.line.startsWith("snapshot")) return;
    compare("deleted", images(plan.match(/[\w:]*\/[\w/.:-]+(?= is deleted for good)/g)), images(deleted));
    // Outside a pool, `new` shows the guest's policy instead of its image.
    if (step.kind.job && !/^new (?!.*--pool)/.test(step.kind.line))
      compare(
        "created",
        images(plan.match(/[\w:]*\/[\w/.:-]+(?= is created)|(?<=(?:copied|moves|restored) to )[\w:]*\/[\w/.:-]*\w/g)),
        images(created),
      );
  }

  /** Describes what has yet to happen. The cheap checks come first. */
  async #awaited(): Promise<readonly string[]> {
    const [site, model] = [this.#site, this.#model];
    const jobs = await this.#followJobs();
    await acceptUnprovenGuests(site, model);
    await giveUpSnapshots(site, model);
    const processes = site.processes();
    const awaited = [...jobs, ...this.#oracle.awaited(processes)];
    const [nowMs, outstanding] = [performance.now(), this.#oracle.outstanding(processes)];
    this.#outstanding = new Map(outstanding.map((text) => [text, this.#outstanding.get(text) ?? nowMs]));
    for (const [text, sinceMs] of this.#outstanding) if (nowMs - sinceMs < patienceMs) awaited.push(text);
    for (const [what, holds] of this.#goals) if (await holds()) this.#goals.delete(what);
    awaited.push(...[...this.#goals.keys()].map((what) => `it is expected that ${what}`));
    if (awaited.length > 0) return awaited;
    awaited.push(...(await disagreements(site, model).catch((error) => [`an agent does not answer: ${error}`])));
    if (awaited.length > 0) return awaited;
    for (const process of processes.filter(({ executes, guest }) => executes && !model.busy.has(guest)))
      if ((await runOf(process)) === "booting") awaited.push(`${process.guest} does not boot`);
    return awaited.length > 0 ? awaited : ((await site.equipment.awaited?.()) ?? []);
  }

  /** Applies the jobs that have ended, and describes those that have no reason to wait. */
  async #followJobs(): Promise<string[]> {
    const model = this.#model;
    if (this.#openJobs.size === 0) return [];
    const lists = model.availableHypervisors.map((host) => this.#site.list<JobItem>(host, "jobs").catch(() => []));
    const jobs = (await Promise.all(lists)).flat();
    for (const [id, end] of this.#openJobs) {
      const job = jobs.find((each) => each.id === id && !isOpen(each));
      if (job === undefined) continue;
      this.#site.log(`The job "${job.command}" is ${job.state}. ${job.error?.message ?? ""}`);
      this.#openJobs.delete(id);
      for (const name of [job.guest, ...job.guests]) model.busy.delete(name);
      end(job.state === "done");
    }
    const mayWait = model.fault || !model.isStorageSound || model.isShutDown || model.held.size > 0;
    return [...this.#openJobs.keys()].flatMap((id) => {
      const job = jobs.find((each) => each.id === id);
      return mayWait ? [] : `the job "${job?.command ?? id}" is open: ${job?.reason}`;
    });
  }

  async #eventually(
    what: string,
    probe: () => Promise<readonly string[]>,
    everyMs = this.#site.equipment.pollMs,
  ): Promise<void> {
    let awaited: readonly string[] = [];
    const isReached = async () => {
      const before = awaited.join("; ");
      awaited = await probe();
      if (awaited.join("; ") !== before) this.#site.log(`Awaited: ${awaited.join("; ") || "nothing"}`);
      return awaited.length === 0;
    };
    await until(what, isReached, this.#site.timeoutMs, everyMs, () => awaited.join("; "));
  }

  /** Call this once all conditions have ended. */
  async finish(): Promise<void> {
    await this.#eventually("nothing needs attention", () => followRemedies(this.#site, this.#model), 2_000);
    await this.#eventually("the fleet settles", () => this.#awaited());
    await this.#oracle.checkGuests(this.#site.processes());
    await this.#oracle.checkFiles(this.#site.processes());
    await this.#ownership.check("h1");
  }

  [Symbol.dispose](): void {
    clearInterval(this.#watch);
  }
}
