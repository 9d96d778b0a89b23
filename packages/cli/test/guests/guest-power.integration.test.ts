import { spawnSync } from "node:child_process";
import { join } from "node:path";
import type { GuestItem } from "@berth/agent/status/items/status-items";
import { afterAll, beforeAll, expect, it } from "vitest";
import { launcher } from "../../../../test/support/launcher.ts";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { type Run, run } from "../support/terminal-double.ts";

const root = suiteDirectory();
const dir = join(root, "fleet");
const waitOptions = { timeout: 60_000, interval: 200 };

async function sim(...argv: readonly string[]): Promise<void> {
  const { exitCode, stderr } = await run(["sim", ...argv, "--dir", dir]);
  expect(exitCode, stderr).toBe(0);
}

function berth(host: string, line: string): Promise<Run> {
  return run([...line.split(" "), "--config", join(dir, host, "config.yaml")]);
}

async function itemsOf(host: string, line: string) {
  const { exitCode, stdout, stderr } = await berth(host, `${line} -o json`);
  expect(exitCode, stderr).toBe(0);
  return JSON.parse(stdout).items;
}

async function guestOn(host: string): Promise<GuestItem> {
  return (await itemsOf(host, "get guests"))[0];
}

async function running() {
  const hosts = ["h1", "h2", "h3"];
  for (const host of hosts) await expect.poll(async () => (await guestOn(host)).state, waitOptions).toBe("running");
  const { name, host, epoch } = await guestOn("h1");
  const [other = "", third = ""] = hosts.filter((one) => one !== host);
  return { name, owner: host ?? "", epoch, other, third };
}

beforeAll(() => {
  const up = ["sim", "up", "-n", "3", "--guests", "1", "--profile", "lan", "--detach", "--dir", dir];
  const { status, stderr } = spawnSync(process.execPath, [launcher, ...up], { encoding: "utf8" });
  expect(status, stderr).toBe(0);
}, 120_000);

afterAll(() => {
  spawnSync(process.execPath, [launcher, "sim", "down", "--dir", dir]);
}, 60_000);

it("reboots a guest from another host, under the same claim", async () => {
  const { name, owner, epoch, other } = await running();
  expect(await itemsOf(other, `reboot ${name}`)).toMatchObject([{ act: "reboot", outcome: "asked", host: owner }]);
  expect(await itemsOf(owner, `reboot ${name} --force`)).toMatchObject([{ outcome: "done", force: true }]);
  const { stdout: events } = await berth(owner, `events ${name}`);
  expect(events).toMatch(/was asked to reboot.*was reset/s);
  expect(events).not.toMatch(/GUEST_(CRASHED|ENDED)/);
  expect(await guestOn(other)).toMatchObject({ host: owner, epoch });
  expect(await itemsOf(other, `start ${name}`)).toMatchObject([{ outcome: "unchanged", host: owner }]);
  for (const command of ["reboot", "stop", "start"]) expect((await berth(other, `${command} no`)).exitCode).toBe(4);
}, 120_000);

it("keeps a stopped guest off when its owner loses power, and starts it elsewhere", async () => {
  const { name, owner, other, third } = await running();
  expect(await itemsOf(other, `stop ${name} --for 2d --operator ann`)).toMatchObject([
    { act: "stop", outcome: "done", until: expect.any(String) },
  ]);
  await expect.poll(() => guestOn(third), waitOptions).toMatchObject({ state: "off", stopped: { by: "ann" } });
  for (const line of ["status", "get guests", `describe guest/${name}`, `explain ${name}`, "plan --fleet"])
    expect((await berth(third, line)).stdout, line).toMatch(/stopped by ann until \d{4}-/);
  expect((await berth(third, "plan")).stdout).not.toContain(`start ${name}`);
  expect(await itemsOf(third, "status")).toMatchObject([{ not_kept: [], guests: { not_running: [] } }]);
  expect((await berth(other, "audit")).stdout).toContain(`stop ${name} for 172800 s`);
  expect(await berth(other, `reboot ${name}`)).toMatchObject({ exitCode: 6 });

  await sim("kill", owner);
  await expect.poll(async () => (await itemsOf(third, "status"))[0].peers.up, waitOptions).toBe(1);
  for (const host of [other, third])
    expect((await guestOn(host)).here).toMatchObject({ owned: false, reason: "it is stopped by ann" });

  const [started] = await itemsOf(third, `start ${name}`);
  expect(started).toMatchObject({ act: "start", outcome: "done", kept_down: null });
  expect([other, third]).toContain(started.host);
  expect((await guestOn(third)).stopped).toBeUndefined();
}, 180_000);
