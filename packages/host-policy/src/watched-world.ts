/** Records what an evaluation accesses. The policy thread loads this file, so it must not import the storage code. */
import { statSync } from "node:fs";
import type { PolicyWorld } from "@berth/policy";

export interface EvaluationInputs {
  readonly stamps: ReadonlyMap<string, string>;
  readonly kernelPaths: readonly string[];
  /** False if the next evaluation may give a different result even though no file has changed. */
  readonly isRepeatable: boolean;
}

export class WatchedWorld {
  readonly world: PolicyWorld;
  /** False once the policy has used an input that may differ each time, such as a command's output. */
  isRepeatable = true;
  readonly #stamps = new Map<string, string>();
  readonly #kernelPaths = new Set<string>();

  constructor(world: PolicyWorld) {
    this.world = {
      ...beforeEachPath(world, (path) => this.#watch(path)),
      resolveHost: (name) => {
        this.#watch("/etc/hosts");
        return world.resolveHost?.(name);
      },
      hostOfAddress: (address) => {
        this.#watch("/etc/hosts");
        return world.hostOfAddress?.(address);
      },
      freeKibibytes: (path) => {
        this.isRepeatable = false;
        return world.freeKibibytes?.(path);
      },
      askServers: (question) => {
        this.isRepeatable = false;
        return world.askServers?.(question);
      },
      runCommand: (...args) => {
        this.isRepeatable = false;
        return world.runCommand?.(...args) ?? { ok: false, output: "" };
      },
    };
  }

  get paths(): readonly string[] {
    return [...this.#stamps.keys(), ...this.#kernelPaths];
  }

  get readsKernelFiles(): boolean {
    return this.#kernelPaths.size > 0;
  }

  get inputs(): EvaluationInputs {
    return { stamps: this.#stamps, kernelPaths: [...this.#kernelPaths], isRepeatable: this.isRepeatable };
  }

  adopt({ stamps, kernelPaths, isRepeatable }: EvaluationInputs): void {
    for (const [path, stamp] of stamps) this.#record(path, stamp);
    for (const path of kernelPaths) this.#kernelPaths.add(path);
    if (!isRepeatable) this.isRepeatable = false;
  }

  #watch(path: string): void {
    if (path.startsWith("/proc/") || path.startsWith("/sys/")) {
      this.#kernelPaths.add(path);
      return;
    }
    this.#record(path, stampOf(path));
  }

  #record(path: string, stamp: string): void {
    if ((this.#stamps.get(path) ?? stamp) !== stamp) this.isRepeatable = false;
    this.#stamps.set(path, stamp);
  }
}

/** Returns a string that changes whenever the file's inode, size, timestamps or mode do. Blocks on a hung mount. */
export function stampOf(path: string): string {
  try {
    // Most watched paths are absent, and an exception costs more than the call.
    const status = statSync(path, { bigint: true, throwIfNoEntry: false });
    if (status === undefined) return "absent";
    const { ino, size, mtimeNs, ctimeNs, mode } = status;
    return `${ino} ${size} ${mtimeNs} ${ctimeNs} ${mode}`;
  } catch {
    return "absent";
  }
}

/** Runs `before` ahead of each access to a path. An exception from `before` aborts the evaluation. */
export function beforeEachPath(world: PolicyWorld, before: (path: string) => void): PolicyWorld {
  const hooked =
    <Rest extends unknown[], Result>(access: (path: string, ...rest: Rest) => Result) =>
    (path: string, ...rest: Rest) => {
      before(path);
      return access(path, ...rest);
    };
  const { readFile, fileStatus, fileDetails, folderNames, freeKibibytes, digest } = world;
  return {
    ...world,
    readFile: hooked(readFile),
    fileStatus: hooked(fileStatus),
    ...(fileDetails && { fileDetails: hooked(fileDetails) }),
    ...(folderNames && { folderNames: hooked(folderNames) }),
    ...(freeKibibytes && { freeKibibytes: hooked(freeKibibytes) }),
    digest: (name, of) => {
      if ("file" in of) before(of.file);
      return digest?.(name, of);
    },
  };
}
