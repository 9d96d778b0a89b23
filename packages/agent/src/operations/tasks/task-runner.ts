import { randomUUID } from "node:crypto";
import { type GuestId, isRecordCurrent, versionHost } from "@berth/claims";
import { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { guestWord, shellWord } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import { promiseOf } from "../../core/tasks.ts";
import type { GuestTask, TaskPlan } from "../../guests/guest-calls.ts";
import type { CallRequest, CallResponse } from "../../migration/calls.ts";
import { cloneGuest } from "./clone-task.ts";
import { deleteDisks } from "./delete-disks.ts";
import { createDisk, growDisk, useDisk } from "./disk-tasks.ts";
import { createSnapshot, deleteSnapshot, revertSnapshot } from "./snapshot-tasks.ts";
import { type PlannedTask, readTaskGuest, refusal, type TaskDependencies } from "./task-context.ts";

interface Job {
  readonly id: string;
  readonly abort: AbortController;
  status: CallResponse<"followTask">;
}

const planners = {
  "grow-disk": growDisk,
  "create-disk": createDisk,
  "use-disk": useDisk,
  clone: cloneGuest,
  "create-snapshot": createSnapshot,
  "revert-snapshot": revertSnapshot,
  "delete-snapshot": deleteSnapshot,
};

/** How soon the copy of a guest that is off ends once the guest is to start. Its lock would keep the guest off. */
const watchMs = 100;

/** Runs one task at a time for each guest that this host owns, or is the home of. */
export class TaskRunner {
  readonly #deps: TaskDependencies;
  readonly #jobs = new Map<GuestId, Job>();

  constructor(deps: TaskDependencies) {
    this.#deps = deps;
  }

  async plan(guest: GuestId, task: GuestTask): Promise<TaskPlan> {
    await using images = task.kind === "delete-disks" ? undefined : await this.open(guest);
    const { run: _, ...plan } = await this.#plan(guest, task, images);
    return plan;
  }

  /** Resolves once the task runs. @param beforeRun audits it */
  start(
    { guest, task, operator }: CallRequest<"startTask">,
    beforeRun: () => Promise<void>,
  ): Promise<CallResponse<"startTask">> {
    if (this.#jobs.get(guest)?.status.done === false)
      throw refusal(`another command is still working on the disks of ${guest}`);
    const job: Job = { id: randomUUID(), abort: new AbortController(), status: { done: false } };
    this.#jobs.set(guest, job);
    const started = Promise.withResolvers<CallResponse<"startTask">>();
    const work = async () => {
      await using images = task.kind === "delete-disks" ? undefined : await this.open(guest);
      const { run, ...plan } = await this.#plan(guest, task, images);
      if (plan.needsStop) throw refusal(`${guest} is running; stop it first`);
      await beforeRun();
      started.resolve({ ...plan, id: job.id });
      await this.#run(guest, job, run, `${operator}: ${taskText(guest, task)}`);
    };
    work().then(
      () => {
        job.status = { done: true };
      },
      (error: unknown) => {
        job.status = { done: true, failure: reasonOf(error) };
        started.reject(error);
      },
    );
    return started.promise;
  }

  follow({ guest, id, cancel }: CallRequest<"followTask">): Job["status"] {
    const job = this.#jobs.get(guest);
    if (job?.id !== id)
      throw refusal(
        `its agent no longer knows the task; \`berth events guest/${shellWord(guest)}\` may show how it ended`,
      );
    if (cancel) job.abort.abort(refusal("the command was interrupted"));
    return job.status;
  }

  stop(): void {
    for (const { abort } of this.#jobs.values()) abort.abort(refusal("the agent is stopping"));
  }

  open(guest: GuestId): Promise<GuestImages> {
    const { hypervisors } = this.#deps;
    const uri = hypervisors.uriOf(guest);
    if (!hypervisors.hasMemory(guest) || !uri.startsWith("qemu"))
      throw refusal(`this needs the images of a KVM guest, and ${guest} has none`);
    return GuestImages.open(uri, guest);
  }

  async #plan(guest: GuestId, task: GuestTask, images: GuestImages | undefined): Promise<PlannedTask> {
    const deps = this.#deps;
    if (task.kind === "delete-disks") return deleteDisks(deps, guest, task);
    const subject = await readTaskGuest(deps, guest, images as GuestImages);
    const job = (await deps.hypervisors.of(guest)).histories?.jobs(guest)?.name;
    if (job !== undefined) throw refusal(`${job} of ${guest} is running; try again when it has ended`);
    const view = deps.ownership.guest(guest);
    const isSettled = subject.isActive
      ? view?.owned === true && ["running", "suspended"].includes(view.phase)
      : this.#isAtHome(guest);
    if (!isSettled)
      throw refusal(`${guest} is neither running nor stopped here; see \`berth explain ${guestWord(guest)}\``);
    return planners[task.kind](subject, task as never);
  }

  /** Whether the guest is kept off, and no other host has a newer state of it. */
  #isAtHome(guest: GuestId): boolean {
    const { recorder, records, ownership, home } = this.#deps;
    const [record, view] = [records.get(guest), ownership.guest(guest)];
    const isOwn = record === undefined || (record.host === versionHost(home.self) && record.applied);
    const isUnclaimed = (view?.claim?.owner ?? home.self) === home.self;
    return (
      isOwn && isUnclaimed && isRecordCurrent(record, view?.requiredRecord) && recorder.machine.home.isKeptOff(guest)
    );
  }

  async #run(guest: GuestId, job: Job, run: PlannedTask["run"], text: string): Promise<void> {
    const { eventLog, recorder } = this.#deps;
    const watch = () => this.#isAtHome(guest) || job.abort.abort(refusal(`${guest} was started meanwhile`));
    using _timer = this.#isAtHome(guest) ? setInterval(watch, watchMs) : undefined;
    try {
      await run((fraction) => {
        job.status = { done: false, fraction };
      }, job.abort.signal);
      eventLog.write({ level: "info", code: "OPERATOR", guest, text });
    } catch (error) {
      eventLog.write({ level: "warning", code: "ACT_FAILED", guest, text: `${text} failed: ${reasonOf(error)}` });
      throw error;
    }
    recorder.machine.request(guest);
    // The recorder reports its own failures, and tries again.
    await promiseOf(recorder.machine.home.record(guest)).catch(() => {});
  }
}

export function taskText(guest: GuestId, task: GuestTask): string {
  if (task.kind === "clone") return `clone ${guest} to ${task.name}`;
  const what = task.kind === "delete-disks" ? (task.paths ?? []).join(" ") : "name" in task ? task.name : task.target;
  return `${task.kind.replace("-", " ")} ${what} of ${guest}`;
}
