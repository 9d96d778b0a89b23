import { rm } from "node:fs/promises";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { Batches } from "@berth/runtime/process/batches";
import { syncDirectoryAsync, writeFileAtomicallyAsync } from "@berth/runtime/state/atomic-file";

interface Replacement {
  readonly file: string;
  readonly text: string;
  failure?: unknown;
}

/**
 * Two writers leave the other I/O threads to the voter's journal. A backlog gets more, because each file takes five
 * iterations of an event loop that may be slow.
 */
const writersFor = (files: number) => Math.min(32, Math.max(2, Math.floor(files / 4)));

/** Changes the files of one directory durably. Files that are replaced together share one sync of the directory. */
export class RecordFiles {
  readonly #directory: string;
  readonly #batches = new Batches<Replacement, void>();

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Atomic, so that readers and a restarted agent see either the old or the new content. */
  async replace(file: string, text: string): Promise<void> {
    const replacement: Replacement = { file, text };
    try {
      await this.#batches.join("", [replacement], (take) => this.#replaceAll(take()));
      if ("failure" in replacement) throw replacement.failure;
    } catch (cause) {
      throw new AgentError("STATE_FILE_UNAVAILABLE", `${file} cannot be written: ${reasonOf(cause)}`, { cause });
    }
  }

  async remove(files: readonly string[]): Promise<void> {
    for (const file of files) await rm(file, { force: true });
    await syncDirectoryAsync(this.#directory);
  }

  async #replaceAll(replacements: readonly Replacement[]): Promise<void> {
    const waiting = replacements.values();

    const work = async () => {
      for (const each of waiting) {
        try {
          await writeFileAtomicallyAsync(each.file, each.text, { sync: "file", createDirectory: false });
        } catch (error) {
          each.failure = error;
        }
      }
    };
    await Promise.all(Array.from({ length: writersFor(replacements.length) }, work));
    await syncDirectoryAsync(this.#directory);
  }
}
