/** What commands print at their end, and the shutdown timeout, with real agents. The first test creates the fleet. */
import { join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { expect, test, vi } from "vitest";
import { run } from "../../../packages/cli/test/support/terminal-double.ts";
import { embeddedHosts, hosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";

vi.setConfig({ testTimeout: 300_000 });

const { found, berth, start, stop, guestHosts, stateDir, configFile } = embeddedHosts(["db", "web"]);
const api = (host: string) => agentClient({ socketPath: join(stateDir(host), "run/agent.sock") });
const type = (line: string, host = "h1") => run([...line.split(" "), "--config", configFile(host)]);
const hostOf = (guest: string) => guestHosts("h1").get(guest) ?? "";

async function lastLine(line: string): Promise<string | undefined> {
  const { exitCode, stderr } = await type(line);
  expect(exitCode, stderr).toBe(0);
  expect(stderr).not.toMatch(/Policy \d/);
  return stderr.trimEnd().split("\n").at(-1);
}

test("a guest command ends with the guest's state, and only its JSON has the policy's number", async () => {
  await found(thisCheckout, "standard", { shutdown_timeout: undefined });
  expect((await type("policy push --wait")).stderr).toMatch(/Policy 1 is in force.*\n$/);
  expect(await lastLine("set web --memory 128M")).toBe(`web runs on ${hostOf("web")}.`);
  expect(await lastLine("new blog --pxe --bridge br0 --memory 64M --push")).toMatch(/^blog runs on h\d\.$/);
  expect(await lastLine("delete blog --yes")).toBe("blog is deleted.");
  expect(JSON.parse((await type("set web --note shop -o json")).stdout).items).toEqual([
    {
      act: "policy push",
      target: expect.stringMatching(/^policy\/\d$/),
      outcome: "done",
      number: expect.any(Number),
      digest: expect.any(String),
      first: null,
    },
  ]);
});

test("every host describes a guest by where it runs, and only the wide form has the claim", async () => {
  for (const host of hosts) {
    const { stdout } = await type("describe web", host);
    expect(stdout).toMatch(new RegExp(`^Name: +web\\nState: +web runs on ${hostOf("web")}\\.\\n`));
    expect(stdout).not.toMatch(/does not run|Epoch/);
  }
  expect((await type("describe web -o wide")).stdout).toContain("Epoch:");
});

test("one long entry does not widen the other rows of the audit trail", async () => {
  berth("h1", "cordon", "--anyway", "--operator", "x".repeat(200));
  berth("h1", "uncordon");
  const [titles = "", ...rows] = berth("h1", "audit").trimEnd().split("\n");
  expect(rows.some((row) => row.length > 200)).toBe(true);
  expect(titles.length).toBeLessThan(90);
});

test("the shutdown timeout is set for the fleet and for a guest, and removed again", async () => {
  expect(() => berth("h1", "config", "set", "--fleet", "shutdown_timeout", "soon")).toThrow(/whole seconds/);
  berth("h1", "config", "set", "--fleet", "shutdown_timeout", "1");
  expect(berth("h3", "config", "show")).toMatch(/shutdown_timeout +fleet +1\n/);
  await lastLine("set db --shutdown-timeout 12s");
  expect(JSON.stringify((await api("h2").snapshot()).policy)).toContain('"shutdownTimeoutSeconds":12');
  berth("h1", "stop", "db", "web", "--yes");
  expect(await lastLine("set db --no-shutdown-timeout")).toMatch(/^db is off: it is stopped by /);
  expect(JSON.stringify((await api("h2").snapshot()).policy)).not.toContain("berth_shutdown_timeout");
});

test("a stopped guest is listed as off while a host is away", async () => {
  await stop("h3");
  await expect.poll(async () => (await api("h1").list("guests")).partial, waitOptions).toBe(true);
  expect((await api("h1").list("guests")).items.map(({ state }) => state)).toEqual(["off", "off"]);
  start("h3", thisCheckout);
});
