/** A directory in memory, whose ports can be interrupted before and after each of their effects. */
import type { FoundDisk } from "../../../src/disks.ts";
import type { CreationPorts } from "../../../src/jobs/storage/file-creation.ts";
import type { DeletionPorts } from "../../../src/jobs/storage/file-deletion.ts";
import { describeFile, type FileVersion, type JobFile } from "../../../src/jobs/storage/job-files.ts";
import { call, type Outcome, run, type Task, unwrap } from "../../../src/task.ts";

interface ModelFile extends FileVersion {
  data: string;
  isSynced: boolean;
}

/** After an `error`, such as a full disk, the task continues. After the others it does not. */
export const faults = ["error", "agent crash", "power cut"] as const;
export type Fault = (typeof faults)[number];

export class FileModel implements CreationPorts, DeletionPorts {
  readonly jobId = "job";
  readonly used = new Map<string, string>();
  readonly warnings: string[] = [];
  /** The drafts that a process has open. It outlives the agent. */
  readonly writers = new Set<string>();
  files = new Map<string, ModelFile>();
  saved: readonly JobFile[] = [];
  storage = { shared: true, ids: ["nas"], mount: "/nas" };
  status: FoundDisk["status"] | undefined;
  lastEpoch = 3;
  present: string | undefined;
  #durable = new Map<string, ModelFile>();
  #inodes = 0;
  #fault: Fault = "error";
  #pointsLeft = -1;

  get contents(): Record<string, string> {
    return Object.fromEntries([...this.files].map(([path, { data }]) => [path, data]));
  }

  put(path: string, data: string, version: Partial<FileVersion> = {}): void {
    const file = { inode: String(this.#inodes++), bytes: 1, modifiedMs: 1, ...version, data, isSynced: true };
    for (const names of [this.files, this.#durable]) names.set(path, file);
  }

  plan(paths: readonly string[]): void {
    this.saved = paths.map((path) => this.complete(describeFile(this, path)));
  }

  complete<Value>(task: Task<Value>): Value {
    let outcome: Outcome<Value> = { ok: false, error: new Error("the task hangs") };
    this.#pointsLeft = -1;
    run(task, (result) => {
      outcome = result;
    });
    return unwrap<Value>(outcome);
  }

  /** @returns whether the task has reached that point */
  interrupt(task: Task<unknown>, fault: Fault, point: number): boolean {
    [this.#fault, this.#pointsLeft] = [fault, point];
    run(task, () => {});
    if (fault === "power cut") this.cutPower();
    return this.#pointsLeft < 0;
  }

  cutPower(): void {
    this.writers.clear();
    this.files = new Map(this.#durable);
    for (const file of this.files.values()) if (!file.isSynced) file.data = "torn";
  }

  *write(drafts: readonly string[]): Task {
    for (const draft of drafts) {
      const file = { inode: String(this.#inodes++), bytes: 1, modifiedMs: 1, data: "half", isSynced: false };
      yield* this.#effect(() => {
        this.writers.add(draft);
        for (const names of [this.files, this.#durable]) names.set(draft, file);
      });
      yield* this.#effect(() => {
        file.data = "copy";
        this.writers.delete(draft);
      });
    }
  }

  inspect = (path: string) =>
    this.#effect((): FoundDisk => {
      if (path === "/nas") return { ...this.storage, status: { is: "present" } };
      const file = this.files.get(path);
      const found = file && { inode: file.inode, stamp: { bytes: file.bytes, modifiedMs: file.modifiedMs } };
      return { ...this.storage, ids: [path], ...found, status: this.status ?? { is: file ? "present" : "missing" } };
    });

  *remove(paths: readonly string[]): Task {
    for (const path of paths) yield* this.#effect(() => [this.files.delete(path), this.#durable.delete(path)]);
  }

  sync = (paths: readonly string[]) =>
    this.#effect(() => {
      for (const [path, file] of this.files) file.isSynced ||= paths.includes(path);
      if (paths.length > 0) this.#durable = new Map(this.files);
    });

  rename = (draft: string, path: string) =>
    this.#effect(() => {
      const file = this.files.get(draft);
      if (file === undefined || this.files.has(path)) throw new Error(`${draft} cannot be renamed`);
      this.files.set(path, file).delete(draft);
    });

  save = (files: readonly JobFile[]) =>
    this.#effect(() => {
      this.saved = files;
    });

  endWriters = (drafts: readonly string[]) =>
    this.#effect(() => {
      for (const draft of drafts) this.writers.delete(draft);
    });

  users = (paths: readonly string[]) =>
    this.#effect(() => new Map([...this.used].filter(([path]) => paths.includes(path))));
  warn = (text: string) => void this.warnings.push(text);
  epoch = () => this.lastEpoch;
  presence = () => this.#effect(() => this.present);

  *#effect<Value>(work: () => Value): Task<Value> {
    yield* this.#point();
    const value = work();
    yield* this.#point();
    return value;
  }

  #point(): Task {
    return call((done) => {
      if (this.#pointsLeft-- !== 0) done({ ok: true, value: undefined });
      else if (this.#fault === "error") done({ ok: false, error: new Error("No space left on device") });
    });
  }
}

type Step = (model: FileModel) => Task<unknown>;

/** Yields a model for each point at which `first` can be interrupted, combined with each such point of `second`. */
export function* interrupted(arrange: () => FileModel, fault: Fault, first: Step, second: Step): Generator<FileModel> {
  for (let one = 0, isInFirst = true; isInFirst; one++)
    for (let two = 0, isInSecond = true; isInSecond; two++) {
      const model = arrange();
      isInFirst = model.interrupt(first(model), fault, one);
      isInSecond = model.interrupt(second(model), fault, two);
      yield model;
    }
}
