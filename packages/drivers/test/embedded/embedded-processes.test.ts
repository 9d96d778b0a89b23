import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { stepOf } from "../../../../test/support/drivers/contract-host.ts";
import { inWords } from "../../../../test/support/drivers/domain-words.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { openFenceDriver } from "../../src/driver-table.ts";
import { EmbeddedHypervisor } from "../../src/embedded/embedded-hypervisor.ts";
import { readExecutions } from "../../src/embedded/execution-journal.ts";
import { executionIntervals, executionOverlaps } from "../../src/embedded/execution-overlap.ts";
import { bootNetworks, cutPower } from "../../src/embedded/power.ts";
import { StateStore } from "../../src/embedded/state-store.ts";
import type { LifecycleEvent } from "../../src/hypervisor.ts";

let directory: string;
let path: string;
beforeEach(() => {
  directory = testDirectory();
  path = join(directory, "embedded.json");
  writeFileSync(join(directory, "embedded-options.json"), JSON.stringify({ journal: true }));
});

const xml = (name: string) =>
  `<domain type='kvm'><name>${name}</name><memory>32768</memory><os><type>hvm</type></os></domain>`;
const open = () => new EmbeddedHypervisor({ store: new StateStore(path) });
const openDriver = async () => openFenceDriver({ uri: "embedded:///", stateDir: directory, places: {} });
const start = (domain: string, paused = false) => stepOf({ kind: "start-domain", domain, paused, discardSave: false });

async function runningGuest(name: string): Promise<EmbeddedHypervisor> {
  const hypervisor = open();
  await hypervisor.perform(stepOf({ kind: "define-domain", domain: name, xml: xml(name) }));
  await hypervisor.perform(start(name));
  return hypervisor;
}

async function stateOf(name: string): Promise<string> {
  return inWords((await open().observe()).domains.find((domain) => domain.name === name));
}

/** Starts a process that takes the state file's lock, and freezes it with SIGSTOP while it holds the lock. */
async function frozenLockHolder(): Promise<ChildProcess> {
  const lock = new URL("../../../runtime/src/state/file-lock.ts", import.meta.url).href;
  const script = `import { acquireFileLock } from ${JSON.stringify(lock)};
    await acquireFileLock(${JSON.stringify(`${path}.lock`)}); console.log("held"); setInterval(() => {}, 1000);`;
  const child = spawn(process.execPath, ["--input-type=module-typescript", "-e", script], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  await once(createInterface(child.stdout), "line");
  child.kill("SIGSTOP");
  return child;
}

describe("a state file that several processes share", () => {
  it("reports another process's changes to a guest as lifecycle events, in order", async () => {
    const [mine, other] = [open(), await runningGuest("web")];
    const events: LifecycleEvent[] = [];
    onTestFinished(await mine.onLifecycle((event) => void events.push(event)));
    const changes = () => events.map(({ change }) => change);
    const step = async (kind: "suspend-domain" | "resume-domain" | "destroy-domain" | "undefine-domain") => {
      const before = events.length;
      await other.perform(stepOf({ kind, domain: "web" }));
      await expect.poll(() => events.length).toBeGreaterThan(before);
    };
    await step("suspend-domain");
    await step("resume-domain");
    await step("destroy-domain");
    await step("undefine-domain");
    expect(changes()).toEqual(["suspended", "resumed", "stopped", "undefined"]);
    expect(events[0]?.domain).toBe("web");
  });

  it("reports a process's own step only once", async () => {
    const mine = await runningGuest("web");
    const events: string[] = [];
    onTestFinished(await mine.onLifecycle(({ change }) => void events.push(change)));
    const other = open();
    await mine.perform(stepOf({ kind: "suspend-domain", domain: "web" }));
    await other.perform(stepOf({ kind: "resume-domain", domain: "web" }));
    await expect.poll(() => events).toContain("resumed");
    expect(events).toEqual(["suspended", "resumed"]);
  });

  it("delays a start by the configured duration, and leaves the guest off until then", async () => {
    writeFileSync(join(directory, "embedded-options.json"), JSON.stringify({ startMs: 300 }));
    const hypervisor = open();
    await hypervisor.perform(stepOf({ kind: "define-domain", domain: "slow", xml: xml("slow") }));
    const began = performance.now();
    const started = hypervisor.perform(start("slow"));
    expect(await stateOf("slow")).toBe("off");
    await started;
    expect(performance.now() - began).toBeGreaterThan(295);
    const aborted = hypervisor.perform(start("slow"), AbortSignal.timeout(1));
    await expect(aborted).resolves.toBeUndefined();
    expect(await stateOf("slow")).toBe("running");
  });
});

describe("the embedded fence driver", () => {
  it("suspends a guest, and reports each guest's state", async () => {
    await runningGuest("web");
    const driver = await openDriver();
    const guests = ["web", "absent"].map((guest) => ({ guest, uuid: "" }));
    expect(await driver.poll(guests)).toEqual([
      { guest: "web", state: "running" },
      { guest: "absent", state: "off" },
    ]);
    expect(await driver.suspend({ guest: "web", uuid: "" })).toBe("done");
    expect(await driver.poll(guests)).toMatchObject([{ state: "paused" }, { state: "off" }]);
    expect(driver.up).toBe(true);
  });

  it("times out on a suspend but still kills while a frozen process holds the lock", async () => {
    const hypervisor = await runningGuest("web");
    const holder = await frozenLockHolder();
    const driver = await openDriver();
    const began = performance.now();
    expect(await driver.suspend({ guest: "web", uuid: "" })).toBe("failed");
    // Other users of the lock wait ten seconds for it.
    expect(performance.now() - began).toBeLessThan(5_000);
    expect(driver.up).toBe(false);
    expect(driver.kill({ guest: "web", uuid: "" }, undefined)).toBe("done");
    expect(await driver.poll([{ guest: "web", uuid: "" }])).toMatchObject([{ state: "off" }]);
    // A resume after the lock is free again must not revive the killed run.
    holder.kill("SIGKILL");
    await once(holder, "exit");
    await expect(hypervisor.perform(stepOf({ kind: "resume-domain", domain: "web" }))).rejects.toMatchObject({
      code: "OPERATION_INVALID",
    });
    await hypervisor.perform(start("web"));
    expect(await stateOf("web")).toBe("running");
  });
});

describe("a simulated power cut", () => {
  it("stops all guests and networks, keeps their definitions, and restarts autostart networks at boot", async () => {
    const hypervisor = await runningGuest("web");
    const network = "net";
    await hypervisor.perform(stepOf({ kind: "define-network", network, xml: "<network><name>net</name></network>" }));
    await hypervisor.perform(stepOf({ kind: "start-network", network }));
    await hypervisor.perform(stepOf({ kind: "set-network-autostart", network, autostart: true }));
    const store = new StateStore(path);
    await cutPower(store);
    expect(await stateOf("web")).toBe("off");
    expect((await open().observe()).networks).toMatchObject([{ active: false, persistent: true }]);
    await bootNetworks(store);
    expect((await open().observe()).networks).toMatchObject([{ active: true }]);
    expect(await stateOf("web")).toBe("off");
  });
});

describe("the execution log", () => {
  it("records every interval in which a guest executed, whichever process started or ended it", async () => {
    const hypervisor = await runningGuest("web");
    const driver = await openDriver();
    await driver.suspend({ guest: "web", uuid: "" });
    await hypervisor.perform(stepOf({ kind: "resume-domain", domain: "web" }));
    driver.kill({ guest: "web", uuid: "" }, undefined);
    await hypervisor.perform(start("web"));
    await cutPower(new StateStore(path));
    const { entries, nextByte } = readExecutions(path);
    expect(entries.map(({ change }) => change)).toEqual([
      "executes",
      "suspended",
      "executes",
      "killed",
      "executes",
      "stopped",
    ]);
    expect(readExecutions(path, nextByte)).toEqual({ entries: [], nextByte });
    const intervals = executionIntervals("h1", entries);
    expect(intervals).toHaveLength(3);
    expect(executionOverlaps(intervals, Number.MAX_VALUE)).toEqual([]);
  });

  it("measures how long a guest executed on two hosts at once", () => {
    const entry = (ms: number, change: "executes" | "suspended" | "killed", run = "r") => ({
      ms,
      guest: "web",
      run,
      change,
    });
    const left = executionIntervals("h1", [entry(0, "executes"), entry(100, "suspended")]);
    const right = executionIntervals("h2", [entry(90, "executes", "s")]);
    expect(executionOverlaps([...left, ...right], 500)).toEqual([
      { guest: "web", hosts: ["h1", "h2"], fromMs: 90, durationMs: 10 },
    ]);
    const touching = executionIntervals("h2", [entry(100, "executes", "s")]);
    expect(executionOverlaps([...left, ...touching], 500)).toEqual([]);
    const again = executionIntervals("h1", [entry(0, "executes"), entry(100, "suspended"), entry(400, "executes")]);
    expect(executionOverlaps([...again, ...touching], 500)).toMatchObject([{ fromMs: 400, durationMs: 100 }]);
  });

  it("ignores a resume entry of a run that was killed", () => {
    const of = (ms: number, change: "executes" | "killed") => ({ ms, guest: "web", run: "r", change });
    expect(executionIntervals("h1", [of(0, "executes"), of(5, "killed"), of(6, "executes")])).toEqual([
      { host: "h1", guest: "web", run: "r", fromMs: 0, toMs: 5 },
    ]);
  });
});
