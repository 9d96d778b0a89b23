import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, it } from "vitest";

const module = new URL("../../src/core/terminal.ts", import.meta.url).pathname;

/** Counts down, asks if a key was pressed, and prints the outcome. Each reply is typed once its cue has appeared. */
async function onTerminal(seconds: number, replies: Record<string, string> | "closed input") {
  const program = `const { prompter } = require("${module}").processTerminal();
    prompter.countDown(${seconds}).then((stopped) => (stopped ? prompter.ask("Go on? ") : "ran out")).then((x) => console.log("outcome: " + x))`;
  const env = { SHELL: "/bin/sh" };
  const child = spawn("script", ["-qec", `exec ${process.execPath} -e '${program}'`, "/dev/null"], { env });
  const pending = replies === "closed input" ? [] : Object.entries(replies);
  if (replies === "closed input") child.stdin.end();
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
    if (pending[0] !== undefined && output.includes(pending[0][0])) child.stdin.write(pending.shift()?.[1]);
  });
  const [status] = await once(child, "close");
  return { status, output };
}

it.concurrent.each([
  ["nothing is typed", {}],
  ["the job's input is closed", "closed input"],
] as const)("runs out if %s", async (_when, replies) => {
  const { status, output } = await onTerminal(2, replies);
  expect(output).toMatch(/Proceeding in +2 s.*Proceeding in +1 s.*outcome: ran out/s);
  expect(status).toBe(0);
});

it("stops at any key, and does not take that key for the answer", async () => {
  const { output } = await onTerminal(600, { Proceeding: "y", "Go on?": "no\r" });
  expect(output).toContain("outcome: no\r");
});

it("ends the command at Ctrl-C", async () => {
  const { status, output } = await onTerminal(600, { Proceeding: "\x03" });
  expect(output).not.toContain("outcome");
  expect(status).toBe(130);
});
