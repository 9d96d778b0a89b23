/**
 * Launches whose instance may not be listed yet. A client token counts only within one zone, so it does not stop a second launch
 * after a change of subnet, zone or type. Each launch is therefore recorded before it is sent.
 */
import { createHash } from "node:crypto";
import { mkdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { readBytesAsync } from "@berth/runtime/state/read-file";

export interface RecordedLaunch {
  /** Digest of the request. Empty if it is unknown, as for a launch that another host may have sent. */
  readonly digest: string;
  /** Empty until the cloud has answered. */
  readonly instanceId: string;
}

/** Shared with the spent client tokens, whose expiry also removes these records. */
export const tokenDirectoryOf = ({ stateDir }: Pick<BerthConfig, "stateDir">) => join(stateDir, "spent-client-tokens");

export class RecentLaunches {
  readonly #directory: string | undefined;

  /** @param directory holds one file per guest; without it nothing is recorded */
  constructor(directory: string | undefined) {
    this.#directory = directory;
  }

  /** The guest's last launch, and how long its instance may still be unlisted. @throws AgentError OPERATION_FAILED */
  async find(name: string, lagMs: number): Promise<(RecordedLaunch & { readonly leftMs: number }) | undefined> {
    return this.#use(name, async (file) => {
      const leftMs = lagMs - Math.abs(Date.now() - (await stat(file)).mtimeMs);
      if (leftMs <= 0) return undefined;
      const [digest = "", instanceId = ""] = (await readBytesAsync(file, "state")).toString().split(" ");
      return { digest, instanceId, leftMs };
    }).catch((error: AgentError) => {
      if ((error.cause as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      return undefined;
    });
  }

  /** A torn write leaves a record that matches no request, which only delays a launch. @throws AgentError OPERATION_FAILED */
  async record(name: string, { digest, instanceId }: RecordedLaunch): Promise<void> {
    await this.#use(name, async (file, directory) => {
      await mkdir(directory, { recursive: true });
      await writeFile(file, `${digest} ${instanceId}`, { flush: true });
    });
  }

  /** The guest's previous manager may have launched it with any request. @throws AgentError OPERATION_FAILED */
  recordTakeover(name: string): Promise<void> {
    return this.record(name, { digest: "", instanceId: "" });
  }

  /** A record that stays only delays a launch. */
  async forget(name: string): Promise<void> {
    await this.#use(name, (file) => rm(file, { force: true })).catch(() => undefined);
  }

  async #use<Result>(name: string, work: (file: string, directory: string) => Promise<Result>) {
    const directory = this.#directory;
    if (directory === undefined) return undefined;
    try {
      return await work(join(directory, `launch-${createHash("sha256").update(name).digest("hex")}`), directory);
    } catch (cause) {
      throw new AgentError("OPERATION_FAILED", `a launch of ${name} cannot be recorded: ${reasonOf(cause)}`, {
        cause,
        remedy: `make ${directory} a writable directory`,
      });
    }
  }
}
