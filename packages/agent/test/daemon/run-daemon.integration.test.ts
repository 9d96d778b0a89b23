import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createFleet, openFleetHome } from "@berth/fleet/membership/fleet-home";
import { defaultAgentConfig } from "@berth/runtime/config/agent-config";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { agentClient } from "../../src/api/client.ts";
import { fleetPolicy } from "../policy/fleet-policy.ts";
import { builtGuest } from "./daemon-guests.ts";

const main = fileURLToPath(new URL("daemon-process.ts", import.meta.url));

/** The agent handles signals once this resolves; `hasStarted` reports when startup is complete. */
async function startDaemon(directory: string) {
  const child = spawn(process.execPath, [main, directory], { stdio: ["ignore", "pipe", "pipe"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  const ended = once(child, "exit");
  let log = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    log += text;
  });
  await once(child.stdout, "data");
  const hasStarted = () => (child.signalCode ?? log.includes("AGENT_STARTED")) || undefined;
  return { child, ended, hasStarted };
}

let directory: string;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "berth-daemon-"));
  await createFleet(directory, { host: "h1", listen: ["/ip4/127.0.0.1/tcp/0"], advertise: [] });
  // Retry, because the agent may still be writing there until SIGKILL reaches it.
  return () => rmSync(directory, { recursive: true, force: true, maxRetries: 10, retryDelay: 50 });
});

/** Writes a policy with one guest, whose comment is the output of `command`. */
function promiseGuest(command: string): void {
  const line = fleetPolicy([{ ...builtGuest("web1", { state: "down" }), extra: { comment: "$(answer)" } }]);
  const answer = `vars: "answer" string => execresult("${command}", "noshell");`;
  writeFileSync(join(directory, "promises.cf"), line.replace("guest_environments:", `${answer}\n$&`));
}

async function comment(): Promise<string | undefined> {
  const { socketPath } = defaultAgentConfig(join(directory, "run"));
  return (await agentClient({ socketPath }).snapshot()).policy.promises[0]?.comment;
}

describe("SIGHUP", () => {
  test("does not end an agent that is still starting", async () => {
    const { child, ended, hasStarted } = await startDaemon(directory);
    child.kill("SIGHUP");
    await expect.poll(hasStarted).toBe(true);
    child.kill("SIGTERM");
    expect(await ended).toEqual([0, null]);
  });

  test("applies changes that polling the policy files cannot detect, such as new command output", async () => {
    writeFileSync(join(directory, "answer"), "before");
    promiseGuest(`/bin/cat ${directory}/answer`);
    const { child, hasStarted } = await startDaemon(directory);
    await expect.poll(hasStarted).toBe(true);
    await expect.poll(comment).toBe("before");
    writeFileSync(join(directory, "answer"), "after");
    child.kill("SIGHUP");
    await expect.poll(comment).toBe("after");
  });
});

test("a policy that evaluates differently each time does not starve the agent", async () => {
  promiseGuest("/bin/date +%N");
  const { child, ended, hasStarted } = await startDaemon(directory);
  await expect.poll(hasStarted).toBe(true);
  await expect.poll(comment).toMatch(/^[0-9]+$/);
  child.kill("SIGTERM");
  expect(await ended).toEqual([0, null]);
});

test("the last host of a fleet archives the fleet's files on exit when told to leave", async () => {
  promiseGuest("/bin/echo here");
  const { ended, hasStarted } = await startDaemon(directory);
  await expect.poll(hasStarted).toBe(true);
  await agentClient({ socketPath: defaultAgentConfig(join(directory, "run")).socketPath }).leave("anna");
  expect(await ended).toEqual([0, null]);
  expect(() => openFleetHome(directory)).toThrow(expect.objectContaining({ code: "FLEET_ABSENT" }));
  expect(readdirSync(directory).some((name) => name.startsWith("left-"))).toBe(true);
});
