import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import type { Duplex } from "node:stream";
import { AgentError } from "@berth/runtime/agent-error";
import { setAwakeTimeout } from "@berth/runtime/process/awake-timeout";
import { asStorageUser } from "./storage-user.ts";
import { type ToolSupervisor, toolSupervisor } from "./tool-supervisor.ts";

export interface ToolOptions {
  /** Standard input. Use it for secrets, which would be visible as arguments. A promise keeps it open until then. */
  readonly input?: string | Uint8Array | Promise<string>;
  readonly env?: Readonly<Record<string, string>>;
  /** @default 10 s */
  readonly timeoutMs?: number;
  /** The Debian package to name if the program is missing. */
  readonly package?: string;
  /** Receives the standard output as it arrives. */
  readonly onOutput?: (text: string) => void;
  /** Matches the error output of a program that has failed, although its exit code is 0. */
  readonly failsWith?: RegExp;
  /** The call rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** Runs a program without a shell and returns its standard output. @throws ToolError */
export type RunTool = (command: readonly [string, ...string[]], options?: ToolOptions) => Promise<string>;

export class ToolError extends AgentError {
  /** The exit code, or the reason why there is none. */
  readonly exit: number | "missing" | "timeout" | "signal";
  readonly output: string;
  /** The message without the output. */
  readonly summary: string;

  constructor(message: string, exit: ToolError["exit"], output = "") {
    const tail = output.replaceAll(/\s+/g, " ").trim().slice(-reportedCharsMax);
    super("OPERATION_FAILED", tail === "" ? message : `${message}: ${tail}`);
    this.exit = exit;
    this.output = output;
    this.summary = message;
  }
}

const reportedCharsMax = 300;
const outputCharsMax = 4 * 1024 * 1024;

export const runTool: RunTool = (
  [program, ...args],
  { input, env, timeoutMs = 10_000, package: name, onOutput, failsWith, signal: abort } = {},
) => {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const output = { stdout: "", stderr: "" };
  const fail = (what: string, exit: ToolError["exit"]) =>
    reject(new ToolError(`${program} ${what}`, exit, output.stderr.trim() || output.stdout));
  const [file, ...words] = asStorageUser([program, ...args]);
  const options = { cwd: "/", env: { ...process.env, LC_ALL: "C", ...env }, signal: abort };
  const supervisor = toolSupervisor();
  const child =
    supervisor === undefined
      ? spawn(file, words, options)
      : spawnSupervised([file, ...words], options, supervisor, { promise, reject });
  const onAbort = () => reject(abort?.reason);
  if (abort?.aborted) onAbort();
  abort?.addEventListener("abort", onAbort);
  // Do not wait for the exit, because a process that is blocked on storage in the kernel survives SIGKILL.
  const timer = setAwakeTimeout(() => {
    // A supervisor kills its tools itself, because it must first see their writes return.
    if (supervisor === undefined) child.kill("SIGKILL");
    fail(`did not finish within ${timeoutMs / 1_000} s`, "timeout");
  }, timeoutMs);
  for (const stream of ["stdout", "stderr"] as const)
    child[stream]?.setEncoding("utf8").on("data", (text: string) => {
      if (output[stream].length < outputCharsMax) output[stream] += text;
      if (stream === "stdout") onOutput?.(text);
    });
  const stdin = child.stdin?.on("error", () => {});
  if (input instanceof Promise) void input.then((text) => stdin?.end(text));
  else stdin?.end(input);
  child.on("error", ({ code, message }: NodeJS.ErrnoException) => {
    const remedy = code === "ENOENT" && name !== undefined ? `: install the package ${name}` : "";
    fail(`cannot be run (${code ?? message})${remedy}`, "missing");
  });
  child.on("close", (code, signal) => {
    if (code === 0 && failsWith?.test(output.stderr)) fail("has reported an error", code);
    else if (code === 0) resolve(output.stdout);
    else if (code === null) fail(`was terminated by ${signal}`, "signal");
    else fail(`failed with exit code ${code}`, code);
  });
  return promise.finally(() => {
    clearInterval(timer);
    abort?.removeEventListener("abort", onAbort);
  });
};

/** The shell executes the program only after a line on descriptor 3, and answers there if it cannot find it. */
const gate = 'read -r _ <&3 || exit; command -v "$1" >/dev/null || { echo >&3; exit 127; }; exec "$@" 3<&-';

/** Starts a process group that executes nothing before the supervisor has admitted it, even if this process dies. */
function spawnSupervised(
  command: readonly string[],
  { signal, ...options }: SpawnOptions,
  supervisor: ToolSupervisor,
  { promise, reject }: Omit<PromiseWithResolvers<string>, "resolve">,
): ChildProcess {
  const stdio = Array<"pipe">(4).fill("pipe");
  const child = spawn("/bin/sh", ["-c", gate, "sh", ...command], { ...options, stdio, detached: true });
  if (child.pid === undefined) return child;
  const control = child.stdio[3] as Duplex;
  control.on("error", () => {}).on("data", () => child.emit("error", { code: "ENOENT" }));
  try {
    signal?.throwIfAborted();
    const release = supervisor.admit(child.pid);
    promise.then(release, release);
    control.write("\n");
  } catch (error) {
    control.destroy();
    reject(error);
  }
  return child;
}
