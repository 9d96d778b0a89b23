/**
 * Keeps the firmware state of each unfinished restore in the state directory. A restore that has shut its guest down
 * then needs neither the backup storage nor the host with the recovery key.
 */
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { readJson } from "@berth/fleet/membership/fleet-files";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import * as z from "zod";
import type { GuestTask } from "../../guests/guest-calls.ts";
import { type FormerState, formerStateSchema } from "./former-state.ts";
import { unseal } from "./recovery-key.ts";
import {
  type BackupSource,
  type FirmwareStates,
  firmwareFilesSchema,
  firmwareStatesSchema,
  openBackup,
} from "./saved-guest.ts";

/** `former` is set if the job undoes a restore. */
const fileSchema = z.object({
  version: z.literal(1),
  states: firmwareStatesSchema,
  former: formerStateSchema.optional(),
});

export type Fetched = Omit<z.infer<typeof fileSchema>, "version">;
export type StateSource = Extract<GuestTask, { kind: "use-restored" }>["source"];

interface Jobs {
  openJobs(): readonly { readonly id: string }[];
  /** Asks the job's origin, which has the recovery key. */
  tpmKey(jobId: string, ephemeral: string): Promise<string>;
  formerState(source: Extract<StateSource, { job: string }>): Promise<FormerState>;
}

export class FetchedFirmware {
  readonly #directory: string;
  readonly #jobs: Jobs;
  readonly #ids: Set<string>;

  constructor(stateDir: string, jobs: Jobs) {
    this.#directory = join(stateDir, "restores");
    this.#jobs = jobs;
    this.#ids = new Set(existsSync(this.#directory) ? readdirSync(this.#directory) : []);
  }

  /** Reads the backup only if this host has not fetched its state for the job before. */
  async fetch(jobId: string, source: StateSource): Promise<Fetched> {
    const file = join(this.#directory, jobId);
    const stored = readJson(file, fileSchema, `remove ${file}`);
    if (stored !== undefined) return stored;
    const former = "job" in source ? await this.#jobs.formerState(source) : undefined;
    const states = "job" in source ? (former?.firmware ?? []) : await this.#unsealed(jobId, source);
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    this.#ids.add(jobId);
    writeFileAtomically(file, JSON.stringify({ version: 1, states, former }));
    return { states, former };
  }

  async #unsealed(jobId: string, source: BackupSource): Promise<FirmwareStates> {
    const states: FirmwareStates = [];
    for (const saved of (await openBackup(source)).saved.firmware) {
      if (saved?.kind === "nvram") states.push(saved);
      if (saved?.kind !== "tpm") continue;
      const text = unseal(saved.sealed, await this.#jobs.tpmKey(jobId, saved.sealed.ephemeral));
      states.push({ kind: saved.kind, files: firmwareFilesSchema.parse(JSON.parse(text)) });
    }
    return states;
  }

  forgetEnded(): void {
    for (const id of this.#ids) {
      if (this.#jobs.openJobs().some((job) => job.id === id)) continue;
      this.#ids.delete(id);
      rm(join(this.#directory, id), { force: true }).catch(() => this.#ids.add(id));
    }
  }
}
