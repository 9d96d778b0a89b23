/** Talks to guestfish, whose small virtual machine parses a guest's file systems instead of this host's kernel. */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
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

export class Guestfish {
  readonly #child;
  readonly #lines: AsyncIterator<string>;
  readonly #ended: Promise<AgentError>;
  readonly #mark = randomUUID();

  /** @param directory where local files are written, with modes that let only the caller read them */
  constructor(images: readonly string[], directory: string, signal?: AbortSignal) {
    const args = [
      "--ro",
      "--pipe-error",
      "--no-progress-bars",
      ...images.flatMap((image) => ["--format=qcow2", "-a", image]),
    ];
    // libvirt's back end would change the owner of the backup's files.
    const env = { ...process.env, LIBGUESTFS_BACKEND: "direct", LC_ALL: "C" };
    this.#child = spawn("guestfish", args, { cwd: directory, env, signal });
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
