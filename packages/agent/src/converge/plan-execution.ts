import type { GuestDisk } from "@berth/domain-xml";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import {
  needsGuestCooperation,
  type PendingChange,
  type Plan,
  type PromisePlan,
  pluggedDisk,
  type Step,
  withheldChange,
} from "@berth/planner";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { Semaphore } from "@berth/runtime/process/semaphore";
import { awaitedDiskTag, type FailureReport, type StepReport } from "./pass-report.ts";

export interface ItemResult {
  readonly steps: readonly StepReport[];
  /** The reason for each live change that was refused or has not taken effect yet, by the name of the change. */
  readonly asked: Readonly<Record<string, string>>;
  readonly waiting: readonly PendingChange[];
  readonly failure?: FailureReport;
  readonly interrupted: boolean;
}

export interface ExecutionInit {
  readonly signal?: AbortSignal;
  /** The definitions on which the plan is based. A revert must not overwrite an edit that was made since. */
  readonly definitions?: ReadonlyMap<string, string>;
  /** Called immediately before a change, if the driver can identify that point. An exception fails the step. */
  readonly mayBegin?: (step: Step) => void;
  /** Returns why a running guest must not get a disk yet. */
  readonly diskObstacle?: (guest: string, disk: GuestDisk, xml: string) => Promise<string | undefined>;
  readonly onStep?: (name: string, step: Step, report: StepReport | undefined) => void;
}

/**
 * Executes a plan: stages in order, the items of a stage concurrently, and the steps of an item in order. The plan
 * makes all decisions, and a failed step ends only its own item. After an abort, running steps finish and no further
 * step begins.
 *
 * Disks are hot-plugged last and one at a time, so that the check of each sees what the plan has detached and attached.
 */
export async function performPlan(
  plan: Plan,
  hypervisor: Hypervisor,
  init: ExecutionInit = {},
): Promise<ReadonlyMap<PromisePlan, ItemResult>> {
  const results = new Map<PromisePlan, ItemResult>();
  const limiters = {
    changes: new Semaphore(hypervisor.concurrency.changes),
    stops: new Semaphore(hypervisor.concurrency.stops),
  };
  for (const stage of [0, 1, 2, 3]) {
    const items = plan.items.filter((item) => item.stage === stage && item.steps.length > 0);
    await Promise.all(
      items.map(async (item) => {
        const steps = item.steps.filter((step) => pluggedDisk(step) === undefined);
        results.set(item, await performItem({ ...item, steps }, hypervisor, limiters, init));
      }),
    );
  }
  for (const [item, earlier] of results) {
    const steps = item.steps.filter((step) => pluggedDisk(step) !== undefined);
    if (steps.length > 0 && !isDefinitionDeferred(item, earlier))
      results.set(item, await performItem({ ...item, steps }, hypervisor, limiters, init, earlier));
  }
  return results;
}

function isDefinitionDeferred({ steps }: PromisePlan, result: ItemResult): boolean {
  return steps.some((step) => step.kind === "define-domain" && result.steps.every((report) => report.step !== step));
}

interface Limiters {
  readonly changes: Semaphore;
  readonly stops: Semaphore;
}

async function performItem(
  item: PromisePlan,
  hypervisor: Hypervisor,
  limiters: Limiters,
  init: ExecutionInit,
  earlier: ItemResult = { steps: [], asked: {}, waiting: [], interrupted: false },
): Promise<ItemResult> {
  const steps = [...earlier.steps];
  const asked = { ...earlier.asked };
  const waiting = [...earlier.waiting];
  let { failure, interrupted } = earlier;
  for (const step of item.steps) {
    const disk = pluggedDisk(step);
    const withhold = () => {
      if (disk !== undefined && step.asks !== undefined) asked[step.asks] = withheldChange;
    };
    if (failure !== undefined) {
      withhold();
      steps.push({ step, result: "not-run" });
      continue;
    }
    const obstacle =
      disk && "xml" in step
        ? await init.diskObstacle?.(item.promise.name, disk, step.xml).catch((error) => failureOf(error).message)
        : undefined;
    if (disk !== undefined && obstacle !== undefined) {
      withhold();
      waiting.push({ what: `attach ${disk.place}`, why: obstacle, tag: awaitedDiskTag });
      continue;
    }
    const report = await limiterOf(step, limiters).run(() => performStep(item, step, hypervisor, init));
    if (step.asks !== undefined && report.error !== undefined) {
      const why = report.error.message;
      asked[step.asks] = why;
      waiting.push({ what: step.reason, why, tag: "next boot" });
      continue;
    }
    if (report.error?.code === "CHANGE_WAITS") {
      waiting.push({
        what: step.reason,
        why: report.error.message,
        tag: "network" in step ? "network cut" : "next boot",
      });
      if (step.kind === "define-domain") break;
      continue;
    }
    if (step.asks !== undefined && needsGuestCooperation(step))
      asked[step.asks] = "it was requested, but has not taken effect yet";
    steps.push(report);
    failure = report.error;
    interrupted ||= report.result === "not-run";
  }
  const remnant = await undoUpdates(steps, hypervisor);
  if (failure !== undefined && remnant !== undefined)
    failure = { ...failure, message: `${failure.message}; an earlier change could not be undone: ${remnant.message}` };
  return { steps, asked, waiting, ...(failure !== undefined && { failure }), interrupted };
}

/**
 * Takes back the live changes of a network if they or its definition were not completed, because one half of a change
 * can leave a guest without its address.
 *
 * @returns the first error that leaves a change in place
 */
async function undoUpdates(reports: readonly StepReport[], hypervisor: Hypervisor): Promise<FailureReport | undefined> {
  const change = reports.filter(({ step }) => step.kind === "update-network" || step.kind === "define-network");
  if (change.every(({ result }) => result === "done")) return undefined;
  let remnant: FailureReport | undefined;
  for (const { step, result, error } of change.toReversed()) {
    // libvirt keeps an entry that it has accepted, even if dnsmasq or the firewall then fails.
    const isUnchanged = result === "not-run" || error?.code === "OPERATION_INVALID" || error?.code === "XML_INVALID";
    if (step.kind !== "update-network" || step.undo === undefined || isUnchanged) continue;
    const failure = await hypervisor.perform({ ...step, ...step.undo }).then(() => undefined, failureOf);
    if (result === "done") remnant ??= failure;
  }
  return remnant;
}

async function performStep(
  item: PromisePlan,
  step: Step,
  hypervisor: Hypervisor,
  { signal, mayBegin = () => {}, onStep, definitions }: ExecutionInit,
): Promise<StepReport> {
  if (signal?.aborted === true) return { step, result: "not-run" };
  onStep?.(item.promise.name, step, undefined);
  const began = performance.now();
  const replaces = "reverts" in step && hypervisor.uri.startsWith("qemu") ? definitions?.get(step.domain) : undefined;
  const error = await hypervisor
    .perform({ ...step, ...(replaces !== undefined && { replaces }) }, signal, () => mayBegin(step))
    .then(() => undefined, failureOf);
  const durationSeconds = (performance.now() - began) / 1000;
  const report: StepReport =
    error === undefined
      ? { step, result: "done", durationSeconds }
      : { step, result: "failed", durationSeconds, error };
  onStep?.(item.promise.name, step, report);
  return report;
}

/** Stops spend most of their time waiting, so they have their own concurrency limit and do not delay starts. */
function limiterOf(step: Step, limiters: Limiters): Semaphore {
  return ["shutdown-domain", "destroy-domain", "stop-network"].includes(step.kind) ? limiters.stops : limiters.changes;
}

/** Anything but an {@link AgentError} is a bug and is rethrown. */
export function failureOf(error: unknown): FailureReport {
  if (!(error instanceof AgentError)) throw error;
  return {
    code: error.code,
    message: reasonOf(error),
    ...(error.remedy !== undefined && { remedy: error.remedy }),
  };
}
