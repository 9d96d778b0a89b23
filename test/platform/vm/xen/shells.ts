import { connect, type Socket } from "node:net";
import type { CommandResult } from "../machine.ts";

/** Persistent shells are several times faster under emulated Xen than commands through QEMU's guest agent. */
export class Shells {
  readonly #path: string;
  readonly #idle: Socket[] = [];

  constructor(path: string) {
    this.#path = path;
  }

  /** Runs a shell command as root. */
  run(line: string): Promise<CommandResult> {
    const shell =
      this.#idle.pop() ??
      connect(this.#path)
        .setEncoding("utf8")
        .on("error", () => {});
    const { promise, resolve } = Promise.withResolvers<CommandResult>();
    let text = "";
    const lost = () => resolve({ status: 255, out: "the machine is gone" });
    shell.on("close", lost).on("data", (chunk) => {
      text += chunk;
      const [, out = "", status] = /^(.*)ended with (\d+)\n$/s.exec(text) ?? [];
      if (status === undefined) return;
      this.#idle.push(shell.off("close", lost).removeAllListeners("data"));
      resolve({ status: Number(status), out });
    });
    shell.write(`{ ${line}\n} < /dev/null 2>&1; echo "ended with $?"\n`);
    return promise;
  }

  async must(line: string): Promise<string> {
    const { status, out } = await this.run(line);
    if (status !== 0) throw new Error(`${line}: ended with ${status}\n${out}`);
    return out;
  }
}
