/** Keeps the exports of this host's guests harmless. It ends them before their scratch space is full, and for other work. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { rm, stat, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { GuestId } from "@berth/claims";
import { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { isSharedPath } from "@berth/host-policy/shared-path";
import { formatBytes } from "@berth/model";
import { scratchReserve } from "@berth/records/backups/schedule";
import { StepDelayed } from "@berth/records/jobs/job-turn";
import { AgentError } from "@berth/runtime/agent-error";
import type { imageFiles } from "@berth/storage";
import type { HostContext } from "../../core/host-context.ts";
import type { Service } from "../../core/service.ts";
import type { HostHypervisors } from "../../guests/host-hypervisors.ts";
import type { SettingsService } from "../../settings/settings-service.ts";

interface Dependencies extends Pick<HostContext, "agent" | "domains"> {
  readonly hypervisors: Pick<HostHypervisors, "uriOf">;
  readonly settings: Pick<SettingsService, "values">;
}

export type ExportedDisks = ReadonlyMap<string, imageFiles.ImageFile>;

export interface ExportRequest {
  readonly guest: GuestId;
  readonly images: GuestImages;
  readonly targets: readonly string[];
  readonly signal: AbortSignal;
  /** Encloses the moment that the export shows. */
  around(capture: () => Promise<void>): Promise<void>;
}

const pollMs = 100;

export class DiskExports implements Service {
  readonly #deps: Dependencies;
  /** Has a file for each guest that may have an export or frozen file systems, so that the next agent ends both. */
  readonly #marks: string;
  readonly #open = new Set<GuestId>();
  readonly #abandoned = new Set<GuestId>();
  readonly #backups = new Map<GuestId, { readonly yielded: AbortController; readonly ended: Promise<unknown> }>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.#marks = join(dependencies.agent.runDir, "exports");
  }

  start(): void {
    try {
      for (const name of readdirSync(this.#marks)) this.#abandoned.add(decodeURIComponent(name));
    } catch {
      // No guest was exported since the boot.
    }
  }

  tick(): void {
    if (this.#abandoned.size === 0 || !this.#deps.domains.isReachable) return;
    for (const guest of this.#abandoned) if (!this.#open.has(guest)) void this.#endAbandoned(guest);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#backups.keys()].map((guest) => this.interrupt(guest, "the agent is stopping")));
  }

  /** Whether the guest's job in libvirt is a backup that {@link interrupt} would end. */
  yields(guest: GuestId): boolean {
    return this.#backups.has(guest);
  }

  /** Whether the guest's job in libvirt, which libvirt calls a backup, belongs to a clone. */
  isCloning(guest: GuestId): boolean {
    return this.#open.has(guest) && !this.#backups.has(guest);
  }

  /** Resolves once the guest's backup, if it has one, has ended its export. The backup is repeated later. */
  async interrupt(guest: GuestId, why: string): Promise<void> {
    const backup = this.#backups.get(guest);
    backup?.yielded.abort(new StepDelayed(why));
    await backup?.ended;
  }

  /** Runs the part of a backup that reads the guest's disks. @throws StepDelayed if it has yielded */
  async yielding<Result>(guest: GuestId, work: (yielded: AbortSignal) => Promise<Result>): Promise<Result> {
    const yielded = new AbortController();
    const working = work(yielded.signal);
    this.#backups.set(guest, { yielded, ended: working.catch(() => {}) });
    try {
      return await working.finally(() => yielded.signal.throwIfAborted());
    } finally {
      this.#backups.delete(guest);
    }
  }

  /** @param use must end promptly when its signal aborts, even if its storage hangs */
  async during<Result>(
    { guest, images, targets, signal, around }: ExportRequest,
    use: (disks: ExportedDisks, signal: AbortSignal, scratchFiles: ReadonlyMap<string, string>) => Promise<Result>,
  ): Promise<Result> {
    if (this.#open.has(guest)) throw new StepDelayed(`an earlier copy of ${guest} is still ending`);
    const scratch = this.#scratchFiles(guest, images, targets);
    const sizes = await Promise.all(targets.map((target) => images.capacityBytes(target)));
    const capacityBytes = sizes.reduce((sum, bytes) => sum + bytes);
    const watch = new AbortController();
    this.#open.add(guest);
    try {
      mkdirSync(this.#marks, { recursive: true });
      writeFileSync(this.#markOf(guest), "");
      await images.exports.end();
      await Promise.all([...scratch.values()].map((file) => rm(file, { force: true })));
      const check = scratchCheck([...scratch.values()], capacityBytes);
      await check();
      const exported = new Map<string, imageFiles.ImageFile>();
      signal.throwIfAborted();
      await around(async () => {
        for (const [target, image] of await images.exports.begin(scratch)) exported.set(target, image);
        void (async () => {
          for (; !watch.signal.aborted; await delay(pollMs)) await check();
        })().catch((error: unknown) => {
          watch.abort(error);
          return images.exports.end().catch(() => {});
        });
      });
      const watched = AbortSignal.any([signal, watch.signal]);
      const result = await use(exported, watched, scratch).finally(() => watched.throwIfAborted());
      // A copy that was still reading when the export ended may mix old and new blocks, even if it reports success.
      if (!(await images.exports.isOpen())) throw new AgentError("OPERATION_FAILED", "the export has ended early");
      return result;
    } finally {
      watch.abort();
      await this.#end(guest, async () => images);
    }
  }

  /** By default they are beside the guest's sockets, where libvirt removes them with its process. */
  #scratchFiles(guest: GuestId, images: GuestImages, targets: readonly string[]): ReadonlyMap<string, string> {
    const directory = this.#deps.settings.values.backups?.scratch ?? images.exports.directory;
    // The guest's writes wait for the scratch files.
    if (isSharedPath(`${directory}/scratch`))
      throw new AgentError("OPERATION_FAILED", `the scratch directory ${directory} is not on a local disk`);
    const stem = `${directory}/berth-scratch-${encodeURIComponent(guest).slice(0, 200)}`;
    return new Map(targets.map((target) => [target, `${stem}.${target}`]));
  }

  async #endAbandoned(guest: GuestId): Promise<void> {
    const { domains, hypervisors } = this.#deps;
    this.#open.add(guest);
    await using opened = new AsyncDisposableStack();
    const isActive = [...domains.activeGuests()].includes(guest);
    await this.#end(guest, async () =>
      isActive ? opened.use(await GuestImages.open(hypervisors.uriOf(guest), guest)) : undefined,
    );
  }

  /** Never rejects. After a failure, each tick tries again. */
  async #end(guest: GuestId, open: () => Promise<GuestImages | undefined>): Promise<void> {
    try {
      const images = await open();
      await images?.exports.end();
      await images?.fileSystems.thaw();
      rmSync(this.#markOf(guest), { force: true });
      this.#abandoned.delete(guest);
    } catch {
      this.#abandoned.add(guest);
    }
    this.#open.delete(guest);
  }

  #markOf(guest: GuestId): string {
    return join(this.#marks, encodeURIComponent(guest).replaceAll(".", "%2E"));
  }
}

/** Returns a function that rejects when the scratch files come close to filling their file system. */
function scratchCheck(files: readonly string[], capacityBytes: number): () => Promise<void> {
  const directory = dirname(files[0] ?? "");
  let [last, fastest] = [{ freeBytes: 0, ms: 0 }, 0];
  return async () => {
    const [{ bavail, bsize }, ms] = [await statfs(directory), performance.now()];
    const found = await Promise.all(files.map((file) => stat(file).catch(() => undefined)));
    const [freeBytes, usedBytes] = [bavail * bsize, found.reduce((sum, each) => sum + 512 * (each?.blocks ?? 0), 0)];
    fastest = Math.max(fastest, (1_000 * (last.freeBytes - freeBytes)) / Math.max(pollMs, ms - last.ms));
    last = { freeBytes, ms };
    if (freeBytes < scratchReserve(capacityBytes - usedBytes, fastest))
      throw new AgentError(
        "OPERATION_FAILED",
        `${directory} has only ${formatBytes(freeBytes)} free for what the guest overwrites during the copy; free some space there, or use \`berth backup setup --scratch\``,
      );
  };
}
