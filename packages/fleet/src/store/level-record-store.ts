import type { DurableRecord } from "@berth/claims";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { FileLock } from "@berth/runtime/state/file-lock";
import type { Checkpointer } from "./checkpointer.ts";
import type { RecordStore } from "./record-store.ts";
import type { EntryChange, StoreContents } from "./store-contents.ts";
import { WriteAheadLog } from "./write-ahead-log.ts";

interface PendingPut {
  readonly batch: readonly DurableRecord[];
  readonly resolve: () => void;
  readonly reject: (error: AgentError) => void;
}

export interface StoreDependencies {
  readonly path: string;
  readonly level: Checkpointer;
  readonly journal: WriteAheadLog;
  readonly contents: StoreContents;
  readonly lock: FileLock;
  readonly founded: boolean;
}

/**
 * A record store on LevelDB with a write-ahead log. A commit is acknowledged after one synced write to the log. When
 * one half of the log is full, its changes and the new head go to LevelDB in one synced batch while the other half
 * fills. Batches that arrive during a write are grouped into one commit, with one sync.
 */
export class LevelRecordStore implements RecordStore {
  readonly diskId: string;
  readonly founded: boolean;
  readonly #deps: StoreDependencies;
  #waiting: PendingPut[] = [];
  #writing: Promise<void> | undefined;
  /** The latest change per key that is in the write-ahead log but not yet in LevelDB. */
  #uncheckpointed = new Map<string, EntryChange>();
  #checkpointing: Promise<void> = Promise.resolve();
  #failure: AgentError | undefined;
  #commitDone: number;

  constructor(deps: StoreDependencies) {
    this.#deps = deps;
    this.diskId = deps.contents.diskId;
    this.founded = deps.founded;
    this.#commitDone = deps.contents.commit;
  }

  get commit(): number {
    return this.#commitDone;
  }

  load(): readonly DurableRecord[] {
    if (this.#failure !== undefined) throw this.#failure;
    return this.#deps.contents.records();
  }

  put(batch: readonly DurableRecord[]): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (batch.length === 0) return this.#writing ?? Promise.resolve();
    return new Promise((resolve, reject) => {
      this.#waiting.push({ batch, resolve, reject });
      this.#writing ??= this.#write();
    });
  }

  async close(): Promise<void> {
    await this.#writing;
    if (this.#failure?.code === "STORE_CLOSED") return;
    const isHealthy = this.#failure === undefined;
    this.#failure = new AgentError("STORE_CLOSED", `the store ${this.#deps.path} is closed`);
    const isCheckpointed = await this.#checkpointing.then(
      () => true,
      () => false,
    );
    // Changes that are not checkpointed now are replayed at the next open. Skip this checkpoint if the previous one
    // failed: a head without the records that it counts is corruption.
    if (isHealthy && isCheckpointed && this.#uncheckpointed.size > 0) await this.#checkpoint().catch(() => {});
    await this.#deps.journal.close();
    await this.#deps.level.close();
    this.#deps.lock.release();
  }

  async #write(): Promise<void> {
    while (this.#waiting.length > 0) {
      const group = this.#waiting;
      this.#waiting = [];
      try {
        await this.#commit(group.flatMap(({ batch }) => batch));
        this.#commitDone = this.#deps.contents.commit;
        for (const { resolve } of group) resolve();
      } catch (cause) {
        this.#fail(group, cause);
      }
    }
    this.#writing = undefined;
  }

  async #commit(batch: readonly DurableRecord[]): Promise<void> {
    const { journal, contents } = this.#deps;
    const changes = contents.apply(batch);
    for (const change of changes) this.#uncheckpointed.set(change.key, change);
    const entry = journal.encode({ commit: contents.commit, changes });
    if (!WriteAheadLog.isSmall(entry.length)) {
      await this.#commitToLevel();
      return;
    }
    if (!journal.hasSpace(entry.length)) {
      // The other half may be overwritten only after its checkpoint has completed.
      await this.#checkpointing;
      journal.switchHalf();
      this.#checkpointing = this.#checkpoint();
      this.#checkpointing.catch((cause: unknown) => this.#fail([], cause));
    }
    await journal.append(entry);
  }

  /** A batch that is too big for the write-ahead log goes to LevelDB first, and then its number is logged. */
  async #commitToLevel(): Promise<void> {
    const { journal, contents } = this.#deps;
    await this.#checkpointing;
    await this.#checkpoint();
    const entry = journal.encode({ commit: contents.commit });
    if (!journal.hasSpace(entry.length)) journal.switchHalf();
    await journal.append(entry);
  }

  /** LevelDB may get at most one commit ahead of the log. That commit is unacknowledged, but complete after a crash. */
  async #checkpoint(): Promise<void> {
    const { level, contents } = this.#deps;
    const changes = [...this.#uncheckpointed.values()];
    this.#uncheckpointed = new Map();
    await level.checkpoint(changes, contents);
  }

  #fail(group: readonly PendingPut[], cause: unknown): void {
    const { path } = this.#deps;
    const message = `${path}: a write may not have reached the disk: ${reasonOf(cause)}`;
    const remedy = "repair the disk or free space on it, then restart the agent: no acknowledged record is lost";
    const failure = this.#failure ?? new AgentError("STORE_WRITE_FAILED", message, { cause, remedy });
    this.#failure = failure;
    for (const { reject } of [...group, ...this.#waiting]) reject(failure);
    this.#waiting = [];
  }
}
