import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";

export interface Exit {
  readonly code: number | "killed" | "crashed";
  readonly output: string;
}

interface Machine {
  readonly libvirtd: { inside(command: string, ...args: readonly string[]): readonly [string, ...string[]] };
}

/** An operator's terminal on one host. It ends with the host. */
export class Client {
  readonly #entry;
  readonly #pending: ((exit: Exit) => void)[] = [];
  isUsable = true;

  /** @param checkout provides the commands. The default is this checkout. */
  constructor(host: Machine, checkout = `${import.meta.dirname}/../../..`, variables: NodeJS.ProcessEnv = {}) {
    const [file, ...args] = host.libvirtd.inside(
      process.execPath,
      `${import.meta.dirname}/client-process.ts`,
      checkout,
    );
    const env = { ...process.env, ...variables, NODE_COMPILE_CACHE: `${tmpdir()}/berth-compile-cache` };
    this.#entry = spawn(file, args, { stdio: ["pipe", "pipe", "inherit"], env });
    this.#entry.stdin.on("error", () => {});
    createInterface(this.#entry.stdout).on("line", (line) => {
      const { id, ...exit } = JSON.parse(line);
      this.#pending[id]?.(exit);
    });
    this.#entry.on("close", () => {
      this.isUsable = false;
      for (const resolve of this.#pending) resolve({ code: "killed", output: "" });
    });
  }

  run(line: string): Promise<Exit> {
    return new Promise((resolve) => {
      this.#entry.stdin.write(`${JSON.stringify({ id: this.#pending.push(resolve) - 1, line })}\n`);
    });
  }

  close(): void {
    this.#entry.kill("SIGKILL");
  }

  signal(name: NodeJS.Signals): void {
    const { pid } = this.#entry;
    this.isUsable = false;
    process.kill(Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"), 10), name);
  }
}
