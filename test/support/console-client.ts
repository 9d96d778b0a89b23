import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { expect, onTestFailed, onTestFinished } from "vitest";

/** Spawns a command with piped streams, captures its output, and terminates it when the test ends. */
export function startClient(command: string, ...args: readonly string[]) {
  const child = spawn(command, args);
  const seen = { stdout: "", stderr: "" };
  child.stdout.on("data", (chunk: Buffer) => (seen.stdout += chunk.toString("latin1")));
  child.stderr.on("data", (chunk: Buffer) => (seen.stderr += chunk.toString()));
  const exitCode = once(child, "close").then(([code]) => code as number | null);
  // nsenter does not forward signals to the command that it runs.
  const terminate = () => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    const inner = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8");
    if (inner === "") child.kill();
    else process.kill(Number.parseInt(inner, 10));
  };
  onTestFinished(terminate);
  const shows = (stream: keyof typeof seen, text: string) =>
    expect.poll(() => seen[stream], { timeout: 60_000, interval: 25 }).toContain(text);
  onTestFailed(() => console.error(`${args.join(" ")} (exit code ${child.exitCode}):\n${seen.stderr}`));
  return { child, seen, exitCode, shows, terminate };
}
