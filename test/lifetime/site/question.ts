/** A command that has shown its plan on a terminal, and waits for the operator's answer. */
import { spawn } from "node:child_process";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import type { Exit } from "../../support/fleet/client.ts";
import type { PrivateLibvirtd } from "../../support/libvirtd.ts";

export interface Question {
  /** What the command has printed so far. Its code is 0 unless the command has ended without a question. */
  readonly shown: Exit;
  /** Answers yes, and waits for the end of the command. */
  confirm(): Promise<Exit>;
}

/** The command ends with its host. */
export async function ask(host: PrivateLibvirtd, line: string, checkout: string | undefined): Promise<Question> {
  const words = [`${import.meta.dirname}/question-process.ts`, checkout ?? `${import.meta.dirname}/../../..`];
  const [file, ...args] = host.inside(process.execPath, ...words, ...line.split(" "));
  const env = { ...process.env, USER: "ops", NODE_COMPILE_CACHE: `${tmpdir()}/berth-compile-cache` };
  const child = spawn(file, args, { stdio: ["pipe", "pipe", "inherit"], env });
  child.stdin.on("error", () => {});
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const next = async (): Promise<Exit> => {
    const { done, value } = await lines.next();
    return done ? { code: "killed", output: "" } : JSON.parse(value);
  };
  return {
    shown: await next(),
    confirm() {
      child.stdin.write("yes\n");
      return next();
    },
  };
}
