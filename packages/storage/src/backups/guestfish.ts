/** Talks to guestfish, whose small virtual machine parses a guest's file systems instead of this host's kernel. */

import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { createInterface } from "node:readline";
import { AgentError } from "@berth/runtime/agent-error";

/** A name in a guest need not be UTF-8. */
export type Word = string | Buffer;

/** Escapes every byte that guestfish could take for syntax. */
export function commandLine(name: string, ...words: readonly Word[]): string {
  const escaped = (word: Word) =>
    Buffer.from(word)
      .toString("latin1")
      .replaceAll(/[^\w/. -]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
  return [name, ...words.map((word) => `"${escaped(word)}"`)].join(" ");
}

const kvmBootMs = 30_000;

export class Guestfish {
  readonly #child;
  readonly #lines: AsyncIterator<string>;
  readonly #ended: Promise<AgentError>;
  readonly #mark = randomUUID();

  /**
   * Resolves once the machine runs. A nested host may have a KVM in which no kernel boots, and libguestfs would wait
   * twenty minutes for that.
   * @param directory where local files are written, with modes that let only the caller read them
   */
  static async start(images: readonly string[], directory: string, signal: AbortSignal, warn: (text: string) => void) {
    const boot = async (env: NodeJS.ProcessEnv, deadlineMs?: number) => {
      const fish = new Guestfish(images, directory, signal, env);
      const timer = deadlineMs === undefined ? undefined : setTimeout(() => fish.#child.kill(), deadlineMs);
      try {
        await fish.run("run");
        return fish;
      } catch (error) {
        if (signal.aborted || !fish.#child.killed) throw error;
        return undefined;
      } finally {
        clearTimeout(timer);
      }
    };
    const usesKvm = existsSync("/dev/kvm") && process.env.LIBGUESTFS_BACKEND_SETTINGS === undefined;
    const first = await boot({}, usesKvm ? kvmBootMs : undefined);
    if (first !== undefined) return first;
    warn(`libguestfs has not started with KVM within ${kvmBootMs / 1_000} s, so it is started again without KVM.`);
    return (await boot({ LIBGUESTFS_BACKEND_SETTINGS: "force_tcg" })) as Guestfish;
  }

  private constructor(images: readonly string[], directory: string, signal: AbortSignal, settings: NodeJS.ProcessEnv) {
    const args = [
      "--ro",
      "--pipe-error",
      "--no-progress-bars",
      ...images.flatMap((image) => ["--format=qcow2", "-a", image]),
    ];
    // libvirt's back end would change the owner of the backup's files.
    const env = { ...process.env, ...settings, LIBGUESTFS_BACKEND: "direct", LC_ALL: "C" };
    this.#child = spawn("guestfish", args, { cwd: directory, env, signal, detached: true });
    // libguestfs ends its QEMU through a helper process, which may not exist yet, or no longer.
    this.#child.on("exit", () => {
      try {
        process.kill(-(this.#child.pid as number), "SIGKILL");
      } catch {
        // The group is empty.
      }
    });
    this.#child.stdin.on("error", () => {});
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
    let errors = "";
    this.#child.stderr.setEncoding("utf8").on("data", (text: string) => {
      errors = (errors + text).slice(-600);
    });
    this.#ended = new Promise((resolve) => {
      const remedy = "Install the packages guestfish and libguestfs-xfs.";
      this.#child.on("error", (error: NodeJS.ErrnoException) => {
        if (error.code === "ENOENT") resolve(new AgentError("REFUSED", "this host lacks guestfish", { remedy }));
      });
      this.#child.on("close", () =>
        resolve(new AgentError("OPERATION_FAILED", `guestfish has failed: ${errors.replaceAll(/\s+/g, " ").trim()}`)),
      );
    });
  }

  /** Runs commands, and returns the lines of their output. A command that begins with `-` may fail. */
  async run(...commands: readonly string[]): Promise<string[]> {
    this.#child.stdin.write(`${commands.join("\n")}\necho ${this.#mark}\n`);
    for (const lines: string[] = []; ; ) {
      const { done, value } = await this.#lines.next();
      if (done) throw await this.#ended;
      if (value === this.#mark) return lines;
      lines.push(value);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.stdin.end();
    await this.#ended;
  }
}
