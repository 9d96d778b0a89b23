import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { profiles } from "@berth/claims";
import { defaultDeadManSettings } from "@berth/dead-man/dead-man/run-dead-man";
import type { DeadManHeartbeat } from "@berth/dead-man/dead-man-link";
import { deadManPaths } from "@berth/dead-man/file-link";
import { readTmpfsFile } from "@berth/dead-man/tmpfs-file";
import { EmbeddedHypervisor } from "@berth/drivers/embedded/embedded-hypervisor";
import { StateStore } from "@berth/drivers/embedded/index";
import { processAt } from "@berth/drivers/libvirt/guest-process";
import { openRecordStore } from "@berth/fleet/store/open-record-store";
import { AgentError } from "@berth/runtime/agent-error";
import { afterEach, describe, expect, test } from "vitest";
import { DeadManChild } from "../../src/daemon/dead-man-child.ts";
import type { AgentInit } from "../../src/daemon/start-agent.ts";
import { DaemonFleet } from "./daemon-fleet.ts";
import { builtGuest } from "./daemon-guests.ts";

/** Gives one host a store whose writes fail with an unknown outcome while `disk.fails` is set. */
function failingDisk(of: string) {
  const disk = { fails: false };
  const openStore = async (path: string) => {
    const store = await openRecordStore(path);
    const put = store.put.bind(store);
    store.put = (batch) =>
      disk.fails
        ? Promise.reject(new AgentError("STORE_WRITE_FAILED", "a write may not have reached the disk"))
        : put(batch);
    return store;
  };
  return { disk, start: (host: string): Partial<AgentInit> => (host === of ? { openStore } : {}) };
}

describe("a store write with an unknown outcome", () => {
  test("stops the agent with that error, and the guest fails over", async () => {
    const { disk, start } = failingDisk("h1");
    await using fleet = await DaemonFleet.start({ guests: [builtGuest("web1", { host: "h1|h2" })], start });
    await fleet.agreedOwner("web1");
    disk.fails = true;
    const ended = fleet.agent("h1").ended;
    await fleet.agent("h1").operate({ command: { kind: "drain" } });
    await expect(ended).rejects.toMatchObject({ code: "STORE_WRITE_FAILED" });
    expect(fleet.agent("h1").events().at(-1)).toMatchObject({ level: "alarm", code: "AGENT_ENDS" });
    await fleet.cutPower("h1");
    expect((await fleet.settled(["web1"])).get("web1")).toBe("h2");
  });
});

describe("a store write that fails during agent startup", () => {
  test("fails the startup with that error, and leaves nothing that blocks the next start", async () => {
    const { disk, start } = failingDisk("h1");
    await using fleet = await DaemonFleet.start({ guests: [builtGuest("web1", { host: "h1" })], start });
    await fleet.settled(["web1"]);
    await fleet.stopAgent("h1");
    disk.fails = true;
    await expect(fleet.startAgent("h1")).rejects.toMatchObject({ code: "STORE_WRITE_FAILED" });
    disk.fails = false;
    await fleet.startAgent("h1");
    await fleet.settled(["web1"]);
  });
});

describe("a restarted agent", () => {
  test("reports the events of earlier agent runs, including where each began and ended", async () => {
    await using fleet = await DaemonFleet.start({ guests: [builtGuest("web1", { host: "h1" })] });
    await fleet.settled(["web1"]);
    await fleet.stopAgent("h1");
    await fleet.startAgent("h1");
    const events = fleet.agent("h1").events();
    const runs = events.filter(({ code }) => code.startsWith("LIFE_")).map(({ life, code }) => `${life} ${code}`);
    expect(runs).toEqual(["1 LIFE_BEGINS", "1 LIFE_ENDS", "2 LIFE_BEGINS"]);
    expect(events.some(({ life, code, guest }) => life === 1 && code === "GUEST_STARTED" && guest === "web1")).toBe(
      true,
    );
  });
});

describe("an unresponsive hypervisor", () => {
  test("does not make its host give up a running guest, although other hosts could take it", async () => {
    const away = new Set<string>();
    const start = (host: string): Partial<AgentInit> => ({
      openHypervisor: async (_uri, { stateDir }) => {
        const hypervisor = new EmbeddedHypervisor({ store: new StateStore(join(stateDir, "embedded.json")) });
        const observe = hypervisor.observe.bind(hypervisor);
        hypervisor.observe = async () => {
          if (away.has(host)) throw new AgentError("HYPERVISOR_LOST", "libvirtd is being restarted");
          return observe();
        };
        return hypervisor;
      },
    });
    await using fleet = await DaemonFleet.start({ guests: [builtGuest("web1")], start });
    const owner = await fleet.agreedOwner("web1");
    const phase = () => fleet.snapshot(owner).claims.guests.find(({ guest }) => guest === "web1")?.phase;
    away.add(owner);
    await fleet.until(() => fleet.snapshot(owner).hypervisorProblem, "libvirtd is being restarted");
    const { upMs } = fleet.snapshot(owner);
    // Wait for two lease periods: an owner that wanted to release the guest would begin at its next evaluation.
    await fleet.until(() => fleet.snapshot(owner).upMs > upMs + 2 * profiles.lan.fenceMs, true);
    expect(phase()).toBe("running");
    away.delete(owner);
    await fleet.until(() => fleet.snapshot(owner).hypervisorProblem, undefined);
    expect(await fleet.runningOn("web1")).toEqual([owner]);
    const stops = fleet
      .agent(owner)
      .events()
      .filter(({ code }) => ["GUEST_STOPPED", "GUEST_DESTROYED"].includes(code));
    expect(stops).toEqual([]);
  });
});

describe("two hosts and a witness", () => {
  test("fail over to the other host and never to the witness", async () => {
    await using fleet = await DaemonFleet.start({ guests: [builtGuest("web1")], witnesses: ["h3"] });
    const owner = await fleet.agreedOwner("web1");
    await fleet.until(() => fleet.snapshot("h3").claims.voter?.active, true);
    await fleet.cutPower(owner);
    const next = (await fleet.settled(["web1"])).get("web1");
    expect(next).toBe(owner === "h1" ? "h2" : "h1");
  });
});

describe("an unresponsive dead-man", () => {
  test("is reported as degraded, and no guest starts until it responds again", async () => {
    await using fleet = await DaemonFleet.start({ guests: [builtGuest("web1", { host: "h1" })] });
    await fleet.settled(["web1"]);
    const { deadMan } = fleet.host("h1");
    deadMan.stop();
    await fleet.until(() => fleet.snapshot("h1").deadMan.sign, "silent");
    expect(fleet.snapshot("h1").degraded).toContain("the dead-man is not responding: no guest is started or resumed");
    await fleet.perform("h1", { kind: "destroy-domain", domain: "web1" });
    await fleet.until(
      () =>
        fleet
          .agent("h1")
          .events()
          .some(({ code }) => code === "DEAD_MAN_SILENT"),
      true,
    );
    expect(await fleet.runningOn("web1")).toEqual([]);
    deadMan.start();
    await fleet.settled(["web1"]);
  });
});

describe("a dead-man that the agent supervises", () => {
  const pids: number[] = [];
  afterEach(() => {
    for (const pid of pids) if (processAt(pid) !== undefined) process.kill(pid, "SIGKILL");
  });

  test("is started once, is restarted after being killed, and outlives the agent", async () => {
    const directory = mkdtempSync(join(tmpdir(), "berth-dead-man-child-"));
    const child = new DeadManChild({
      ...defaultDeadManSettings,
      runDir: directory,
      stateDir: directory,
      uri: "embedded:///",
    });
    const pidNow = () => {
      const heartbeat = readTmpfsFile(deadManPaths(directory).heartbeat) as DeadManHeartbeat | undefined;
      if (heartbeat !== undefined && !pids.includes(heartbeat.pid)) pids.push(heartbeat.pid);
      return heartbeat?.pid;
    };
    try {
      child.start();
      await expect.poll(pidNow, { timeout: 30_000 }).toBeTypeOf("number");
      const first = pidNow() ?? 0;
      expect(readFileSync(`/proc/${first}/cmdline`, "latin1")).toContain("dead-man/main.ts");
      process.kill(first, "SIGKILL");
      await expect.poll(() => pidNow() !== first, { timeout: 30_000 }).toBe(true);
      child.stop();
      expect(processAt(pidNow() ?? 0)).toBeDefined();
    } finally {
      child.stop();
      // The surviving dead-man writes its heartbeat into the directory during the removal.
      rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
    }
  });
});
