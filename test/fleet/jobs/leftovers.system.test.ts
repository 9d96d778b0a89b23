/** What a job leaves behind when its agent stops or ends: its tools, and its pause of the guest. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Command, commands } from "./commands.ts";
import { Site, timeoutMs } from "./site.ts";

const named = (name: string) => commands.find((each) => each.name === name) as Command;
const soon = { timeout: 60_000, interval: 200 };
let site: Site;

beforeAll(async () => {
  const stopped = named("snapshot-revert-internal-stopped");
  const subjects = [
    { guest: "g1", command: named("snapshot-revert-internal") },
    { guest: "g2", command: stopped },
    { guest: "g3", command: stopped },
  ];
  site = await Site.start(subjects, { profile: "lan" });
  for (const guest of ["g2", "g3"]) await site.berth(`stop ${guest} --yes`);
}, 2 * timeoutMs);

afterAll(() => site?.[Symbol.asyncDispose]());

const lastJob = async () => (await site.jobs()).at(-1);

/** Begins a revert whose qemu-img hangs, and returns whether that process still exists. Later calls work. */
async function beginHungRevert(guest: string): Promise<() => boolean> {
  const bin = `${site.fleet.folder}/bin`;
  const pidFile = `${bin}/pid`;
  rmSync(bin, { recursive: true, force: true });
  mkdirSync(bin);
  const script = `case " $* " in *" -a "*) [ -e ${pidFile} ] || { echo $$ > ${pidFile}; exec sleep 600; } ;; esac`;
  writeFileSync(`${bin}/qemu-img`, `#!/bin/sh\n${script}\nexec /usr/bin/qemu-img "$@"\n`, { mode: 0o755 });
  void site.client(site.signer).run(`snapshot revert ${guest} one --yes`);
  const pid = () => (existsSync(pidFile) ? readFileSync(pidFile, "utf8").trim() : "");
  await expect.poll(pid, soon).not.toBe("");
  return () => existsSync(site.owner.libvirtd.outsidePath(`/proc/${pid()}`));
}

async function expectRevertElsewhere(guest: string, isToolLeft: () => boolean): Promise<void> {
  await expect.poll(async () => (await lastJob())?.host, soon).not.toBe("h2");
  expect(isToolLeft()).toBe(false);
  await expect.poll(async () => (await lastJob())?.state, soon).toBe("done");
  expect(await site.sh(`qemu-io -r -c 'read -P 1 0 64k' ${guest}-0.qcow2`)).not.toContain("failed");
}

test("a restarted agent leaves a job's pause alone, and the job ends it", { timeout: timeoutMs }, async () => {
  const trace = site.gate.trace("g1", { index: 0, step: "revert-snapshot", moment: "during", count: 2 });
  void site.client(site.signer).run("snapshot revert g1 one --yes");
  await expect.poll(() => trace.isHeld, soon).toBe(true);
  await site.owner.daemon("agent").kill();
  trace.runTo({ index: 0, step: "revert-snapshot", moment: "during", count: 3 });
  await site.owner.start("agent");
  await expect.poll(() => trace.isHeld, soon).toBe(true);
  expect((await site.locate("g1")).state).toBe("paused");
  expect(await site.berth("explain g1")).toContain("paused by a job");

  trace.runTo(undefined);
  await expect.poll(async () => (await lastJob())?.state, soon).toBe("undone");
  expect((await site.locate("g1")).state).toBe("running");
  expect(await site.berth("events")).not.toMatch(/warning +GUEST_(RESUMED|PAUSED)/);
});

test("the standby kills a crashed agent's tool, and the job passes on", { timeout: timeoutMs }, async () => {
  const process = site.processes.of("g1");
  const isToolLeft = await beginHungRevert("g2");
  await site.owner.daemon("agent").kill();
  await expectRevertElsewhere("g2", isToolLeft);
  expect(site.processes.of("g1")).toEqual(process);
  await site.owner.start("agent");
  await site.fleet.calm([]);
});

test("the dead-man kills a stopped agent's tool before the job passes on", { timeout: timeoutMs }, async () => {
  const isToolLeft = await beginHungRevert("g3");
  site.owner.daemon("agent").signal("SIGSTOP");
  // The stopped agent cannot reap its child.
  const pid = readFileSync(`${site.fleet.folder}/bin/pid`, "utf8").trim();
  const isZombie = () => /\) Z /.test(readFileSync(site.owner.libvirtd.outsidePath(`/proc/${pid}/stat`), "utf8"));
  await expectRevertElsewhere("g3", () => isToolLeft() && !isZombie());
  site.owner.daemon("agent").signal("SIGCONT");
});
