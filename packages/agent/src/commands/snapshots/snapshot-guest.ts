import { setTimeout as delay } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { isRecordCurrent } from "@berth/claims";
import { onOverlays, type WrittenDisk, writtenDisks } from "@berth/domain-xml";
import { type GuestImages, snapshotIn } from "@berth/drivers/libvirt/guest-images";
import { guestWord } from "@berth/model";
import type { GuestPlace, OverlayPorts } from "@berth/records/jobs/storage/snapshot-ports";
import type { Task } from "@berth/records/task";
import { disksOf } from "@berth/records/written-disks";
import { snapshotFiles } from "@berth/storage";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { definedXml } from "../../guests/definitions/next-definition.ts";
import { filePorts } from "../shared/job-files.ts";
import { type InterruptedTask, isAtHome, openImages, recordAtHome, refusal } from "../shared/task-context.ts";
import { chainsOf } from "./snapshot-integrity.ts";

type SnapshotJob = Omit<InterruptedTask, "intent">;

const timeoutMs = 30_000;
const pollMs = 50;

/** The directory for a job's temporary files that belong to the image at `path`. */
export function jobDirectory(path: string, jobId: string): string {
  return `${path}.berth-${jobId}`;
}

/** The guest of a snapshot job. It connects to libvirt only when needed, since this host may not have the domain. */
export class SnapshotGuest {
  readonly job: SnapshotJob;
  /** What the work keeps open until it ends. */
  readonly resources = new DisposableStack();
  #images: GuestImages | undefined;

  private constructor(job: SnapshotJob) {
    this.job = job;
  }

  static async run<Result>(job: SnapshotJob, work: (subject: SnapshotGuest) => Task<Result>): Promise<Result> {
    const subject = new SnapshotGuest(job);
    try {
      return await promiseOf(work(subject));
    } finally {
      subject.resources.dispose();
      await subject.#images?.[Symbol.asyncDispose]();
    }
  }

  withImages<Result>(use: (images: GuestImages) => Promise<Result>): Task<Result> {
    return taskOf(async () => {
      const images = await this.#open();
      this.job.check();
      return use(images);
    });
  }

  /** Undefined if the guest has no process on this host, once libvirt has finished earlier calls. */
  async activeImages(): Promise<GuestImages | undefined> {
    if ((await definedXml(this.job.deps, this.job.guest)) === undefined) return undefined;
    const images = await this.#open();
    await images.awaitEarlierCalls();
    return (await images.isActive()) ? images : undefined;
  }

  ports(): OverlayPorts {
    const { deps, guest, jobId, signal } = this.job;
    return {
      ...filePorts(deps),
      guestWord: guestWord(guest),
      locate: () => taskOf(() => this.#locate()),
      record: () => taskOf(() => this.record()),
      checkCancelled: () => signal.throwIfAborted(),
      warn: (text) => this.job.warn(text),
      chains: () => this.withImages((images) => chainsOf({ deps, images })),
      createOverlay: ({ path, base, baseFormat }) =>
        taskOf(() => snapshotFiles.createOverlay(path, { path: base, format: baseFormat }, jobDirectory(path, jobId))),
      removeDraft: ({ path }) => taskOf(() => snapshotFiles.removeDirectory(jobDirectory(path, jobId))),
    };
  }

  /** Ends a pause that libvirt has begun for one of its `reasons`. It waits while the protocol holds the guest back. */
  async resume(...reasons: readonly string[]): Promise<void> {
    const images = await this.#open();
    await this.until("the guest may not execute here now", async () => {
      if (!reasons.includes((await images.pauseReason()) ?? "")) return true;
      if (this.#mayExecute())
        await images.resume().catch(async (error: unknown) => {
          // The agent may have resumed it meanwhile.
          if ((await images.pauseReason()) !== undefined) throw error;
        });
      return false;
    });
  }

  async record(): Promise<void> {
    const { deps, guest } = this.job;
    const images = await this.#open();
    await this.until("no quorum has recorded the guest's disks and snapshots", async () => {
      deps.recorder.machine.request(guest);
      await recordAtHome(deps, guest);
      return this.#isRecorded(images);
    });
  }

  async #isRecorded(images: GuestImages): Promise<boolean> {
    const { deps, guest } = this.job;
    const isActive = await images.isActive();
    const [record, view] = [deps.startCheck.recordOf(guest), deps.ownership.guest(guest)];
    if (record === undefined) return !isActive;
    if (deps.recorder.aboutToCommit.has(guest) && record.extension?.isCommitting !== true) return false;
    const isConfirmed = view?.record?.isPending === false && isRecordCurrent(view.record.version, record);
    if (isActive && !isConfirmed && view?.isInGossipMode !== true) return false;
    const present = await images.definition();
    const next = onOverlays(await images.definition({ inactive: true }), present);
    const { histories } = await deps.hypervisors.of(guest);
    const documents = [...(histories?.documents(record.extension?.history?.packed ?? "") ?? [])];
    const snapshots = documents.filter(([key]) => key.startsWith("snapshot "));
    const tops = (disks: readonly WrittenDisk[]) => disks.map(({ source }) => source.place);
    const chains = (disks: readonly WrittenDisk[]) => [tops(disks), isActive && disks.map(({ backing }) => backing)];
    return isDeepStrictEqual(
      {
        next: tops(disksOf(record.xml)),
        present: chains(record.disks),
        snapshots: new Map(snapshots.map(([key, xml]) => [key, snapshotIn(xml).notes])),
        hasCheckpoints: documents.length > snapshots.length,
      },
      {
        next: tops(writtenDisks(next)),
        present: chains(writtenDisks(present)),
        snapshots: new Map((await images.snapshots()).map(({ name, notes }) => [`snapshot ${name}`, notes])),
        hasCheckpoints: await images.hasCheckpoints(),
      },
    );
  }

  async #locate(): Promise<GuestPlace> {
    const { deps, guest } = this.job;
    if (!this.#mayExecute() && !isAtHome(deps, guest)) return "elsewhere";
    if ((await this.activeImages()) !== undefined) return this.#mayExecute() ? "running" : "elsewhere";
    return this.#images !== undefined && isAtHome(deps, guest) ? "stopped" : "elsewhere";
  }

  #mayExecute(): boolean {
    const view = this.job.deps.ownership.guest(this.job.guest);
    return view?.owned === true && ["running", "suspended"].includes(view.phase);
  }

  /** Polls until the condition is met. @throws AgentError with `problem` after 30 s; the signal's reason */
  async until(problem: string, isMet: () => Promise<boolean>): Promise<void> {
    for (const endMs = performance.now() + timeoutMs; !(await isMet()); await delay(pollMs)) {
      this.job.signal.throwIfAborted();
      if (performance.now() > endMs) throw refusal(`${problem}; see \`berth status\``);
    }
  }

  async #open(): Promise<GuestImages> {
    this.#images ??= await openImages(this.job.deps, this.job.guest);
    return this.#images;
  }
}
