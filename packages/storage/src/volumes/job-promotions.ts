import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { replicaState } from "./drbd-device.ts";
import { readResource } from "./drbd-resource-file.ts";

/** Notes the volumes that a job promotes for a while, so that the next agent run can tell them from an operator's. */
export class JobPromotions {
  readonly #runDir: string;
  readonly #active = new Set<string>();

  /** @param runDir on tmpfs, because a reboot demotes every volume */
  constructor(runDir: string) {
    this.#runDir = runDir;
  }

  begin(name: string): Disposable {
    writeFileSync(this.#pathOf(name), "");
    this.#active.add(name);
    return {
      [Symbol.dispose]: () => {
        this.#active.delete(name);
        const resource = readResource(name);
        if (resource === undefined || !replicaState(resource).includes("ro:Primary")) this.forget(name);
      },
    };
  }

  /** Whether a job has promoted the volume, and has ended without demoting it. */
  isLeft(name: string): boolean {
    return !this.#active.has(name) && existsSync(this.#pathOf(name));
  }

  forget(name: string): void {
    rmSync(this.#pathOf(name), { force: true });
  }

  #pathOf(name: string): string {
    return join(this.#runDir, `promoted-${name}`);
  }
}
