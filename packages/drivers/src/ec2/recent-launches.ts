/**
 * Records of launches whose instance may not be listed yet. A client token applies only within one zone, so it does not
 * prevent a second launch after a change of subnet, zone or type. Each launch is therefore recorded before it is sent.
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
  /** Empty until the cloud has responded. */
  readonly instanceId: string;
}

/** Holds both the launch records and the spent client tokens, whose cleanup removes old launch records too. */
export const tokenDirectoryOf = ({ stateDir }: Pick<BerthConfig, "stateDir">) => join(stateDir, "spent-client-tokens");

export class RecentLaunches {
  readonly #directory: string | undefined;

  /** @param directory holds one file per guest; without it nothing is recorded */
  constructor(directory: string | undefined) {
    this.#directory = directory;
  }

  /** `leftMs` is how much longer the launch's instance may be unlisted. @throws AgentError OPERATION_FAILED */
  async find(name: string, lagMs: number): Promise<(RecordedLaunch & { readonly leftMs: number }) | undefined> {
    return this.#withFile(name, async (file) => {
      const leftMs = lagMs - Math.abs(Date.now() - (await stat(file)).mtimeMs);
      if (leftMs <= 0) return undefined;
      const [digest = "", instanceId = ""] = (await readBytesAsync(file, "state")).toString().split(" ");
      return { digest, instanceId, leftMs };
    }).catch((error: AgentError) => {
      if ((error.cause as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      return undefined;
    });
  }

  /** A torn record matches no request, which only delays a launch. @throws AgentError OPERATION_FAILED */
  async record(name: string, { digest, instanceId }: RecordedLaunch): Promise<void> {
    await this.#withFile(name, async (file, directory) => {
      await mkdir(directory, { recursive: true });
      await writeFile(file, `${digest} ${instanceId}`, { flush: true });
    });
  }

  /** The guest's previous manager may have sent a launch request. @throws AgentError OPERATION_FAILED */
  recordTakeover(name: string): Promise<void> {
    return this.record(name, { digest: "", instanceId: "" });
  }

  /** Removes a guest's record. Errors are ignored, because a leftover record only delays a launch. */
  async forget(name: string): Promise<void> {
    await this.#withFile(name, (file) => rm(file, { force: true })).catch(() => undefined);
  }

  async #withFile<Result>(name: string, work: (file: string, directory: string) => Promise<Result>) {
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
