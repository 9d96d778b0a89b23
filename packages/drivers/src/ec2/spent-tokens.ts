/**
 * Client tokens whose instance this host knows to be terminated. EC2 keeps a token for a day but lists its terminated
 * instance for only an hour; after that, a terminated instance looks the same as one that is too new to be listed.
 * Losing this record only delays a launch.
 */
import { mkdir, readdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";

/** Time after which EC2 may accept a token again, for a new instance. */
const tokenLifetimeMs = 86_400_000;

export class SpentTokens {
  readonly #directory: string | undefined;

  /** @param directory holds one empty file per token; without it nothing is recorded */
  constructor(directory: string | undefined) {
    this.#directory = directory;
  }

  async has(token: string): Promise<boolean> {
    if (this.#directory === undefined) return false;
    const file = await stat(join(this.#directory, token)).catch(() => undefined);
    return file !== undefined && Math.abs(Date.now() - file.mtimeMs) < tokenLifetimeMs;
  }

  async add(token: string | undefined): Promise<void> {
    const directory = this.#directory;
    if (directory === undefined || token === undefined || !/^[0-9a-f]{64}$/.test(token)) return;
    try {
      await mkdir(directory, { recursive: true });
      for (const old of await readdir(directory)) if (!(await this.has(old))) await rm(join(directory, old));
      await writeFile(join(directory, token), "", { flag: "wx" });
    } catch {
      // The token is already recorded, or cannot be recorded. Neither is a reason to fail the step.
    }
  }
}
