import { spawnSync } from "node:child_process";
import type { CommandResult, CommandStream, PolicyWorld } from "@berth/policy";
import { decodeStoredText } from "@berth/runtime/state/stored-text";

/** Time and output limits for a command that policy runs. @default 10 s and 1 MiB; CFEngine has no limits */
const commandTimeoutMs = 10_000;
const commandBytesMax = 1024 * 1024;

/** Each command runs only once, as in CFEngine, although every evaluation pass requests it again. */
export function createCommandRunner(): NonNullable<PolicyWorld["runCommand"]> {
  const known = new Map<string, Run>();
  return (command, shell, stream = "both") => {
    const key = `${shell} ${stream === "both" ? "both" : "apart"} ${command}`;
    const run = known.get(key) ?? start(command, shell, stream);
    known.set(key, run);
    return { ...run.result, output: stream === "stderr" ? run.stderr : run.stdout };
  };
}

interface Run {
  readonly result: Omit<CommandResult, "output">;
  readonly stdout: string;
  readonly stderr: string;
}

const notRun: Run = { result: { ok: false }, stdout: "", stderr: "" };

function start(command: string, shell: "noshell" | "useshell" | "powershell", stream: CommandStream): Run {
  if (shell === "powershell" || command.includes("\0")) return notRun;
  const words = shell === "useshell" ? ["/bin/sh", "-c", command] : splitWords(command);
  // Merge both streams through the shell, which is the only way to preserve the order of their output.
  const joined = ["/bin/sh", "-c", 'exec "$@" 2>&1', "sh", ...words];
  const [program = "", ...rest] = stream === "both" && words.length > 0 ? joined : words;
  if (program === "") return notRun;
  const run = spawnSync(program, rest, {
    stdio: ["ignore", "pipe", "pipe"],
    timeout: commandTimeoutMs,
    killSignal: "SIGKILL",
    maxBuffer: commandBytesMax,
  });
  // The shell exits with 126 or 127 if it cannot start the program.
  const isMissing = shell === "noshell" && stream === "both" && (run.status === 126 || run.status === 127);
  if (run.status === null || isMissing) return notRun;
  return {
    result: { ok: run.status === 0, exitCode: run.status },
    stdout: textOf(run.stdout),
    stderr: textOf(run.stderr),
  };
}

/** A stored policy must get the same text from its commands as before an upgrade. */
function textOf(bytes: Buffer | null): string {
  const decoded = decodeStoredText(bytes ?? Buffer.alloc(0));
  return decoded.ok ? decoded.text : (bytes?.toString("latin1") ?? "");
}

function splitWords(command: string): string[] {
  return [...command.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)].map((match) => match[1] ?? match[2] ?? match[3] ?? "");
}
