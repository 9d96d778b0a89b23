/**
 * Repeatedly kills a convergence run with SIGKILL at a random time, and checks that the next run keeps all promises and
 * that the run after it has nothing to do. A failure prints the seed; reproduce it with BERTH_KILL_SEED=<seed>.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface, type Interface } from "node:readline";
import { type BerthConfig, defaultConfig } from "@berth/runtime/config/berth-config";
import { expect, test } from "vitest";
import { type PrivateLibvirtd, startLibvirtd, startTestDriverLibvirtd } from "../../../../test/support/libvirtd.ts";
import { Random } from "../../../../test/support/random.ts";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { tinyGuestXml } from "../../../../test/support/tiny-guest.ts";
import { BerthHost } from "../../src/converge/converge.ts";
import type { PassReport } from "../../src/converge/pass-report.ts";
import { fleetPolicy, type GuestLine } from "../policy/fleet-policy.ts";

const seed = Number(process.env.BERTH_KILL_SEED ?? Date.now() % 1_000_000);
const childScript = new URL("./converge-process.ts", import.meta.url).pathname;

const directory = suiteDirectory();

interface Fixture {
  readonly config: BerthConfig;
  readonly type: "kvm" | "test";
  readonly guests: number;
  readonly guestXml: (name: string, vcpus: number) => string;
  readonly networkXml: (name: string) => string;
}

const guestStates = ["create", "running", "suspended", "down", "delete"] as const;
/** Every guest has XML, so that `running` and `suspended` are reachable even if it is absent. */
function randomFleet(fixture: Fixture, random: Random): GuestLine[] {
  const guests = Array.from({ length: fixture.guests }, (_, index): GuestLine => {
    const name = `guest-${index}`;
    const vcpus = random.pick([1, 2]);
    return {
      name,
      type: fixture.type,
      state: random.pick(guestStates),
      resources: { env_spec: fixture.guestXml(name, vcpus) },
    };
  });
  const networks = ["net-0", "net-1"].map(
    (name): GuestLine => ({
      name,
      type: `${fixture.type}_net`,
      state: random.pick(["create", "delete", "down"]),
      resources: { env_spec: fixture.networkXml(name) },
    }),
  );
  return [...networks, ...guests];
}

class WaitingPass {
  readonly child: ChildProcess;
  readonly #lines: Interface;

  constructor(config: BerthConfig, file: string) {
    const argument = JSON.stringify({ config, options: { files: [file], ignoreLocks: true } });
    // The compile cache is shared between rounds, because compiling the sources takes longer than a round.
    const env = { ...process.env, NODE_COMPILE_CACHE: join(directory, "compile-cache") };
    this.child = spawn(process.execPath, [childScript, argument], { stdio: ["pipe", "pipe", "inherit"], env });
    const { stdout } = this.child;
    if (stdout === null) throw new Error("the child has no standard output");
    this.#lines = createInterface({ input: stdout });
  }

  async ready(): Promise<void> {
    await once(this.#lines, "line");
  }

  /** Starts the run, and kills it `delayMs` after it has printed `marker`. */
  async killAfter(marker: "begin" | "step", delayMs: number): Promise<ExitResult> {
    const exited = once(this.child, "exit");
    let timer: NodeJS.Timeout | undefined;
    const printedAtMs = new Map<string, number>();
    this.#lines.on("line", (line) => {
      printedAtMs.set(line, performance.now());
      if (line === marker) timer = setTimeout(() => this.child.kill("SIGKILL"), delayMs);
    });
    this.child.stdin?.write("go\n");
    const [, signal] = (await exited) as [number | null, string | null];
    clearTimeout(timer);
    this.#lines.close();
    const sinceMs = (from: string) => performance.now() - (printedAtMs.get(from) ?? performance.now());
    return { killed: signal === "SIGKILL", beginMs: sinceMs("begin"), stepMs: sinceMs("step") };
  }
}

interface ExitResult {
  readonly killed: boolean;
  readonly beginMs: number;
  readonly stepMs: number;
}

/** The number of killed runs, and of those that were killed with only some of their steps done. */
interface Tally {
  killed: number;
  halfway: number;
}

/** Where a kill lands depends on chance and load, so up to three times `rounds` are run to reach `enough`. */
async function killRounds(fixture: Fixture, rounds: number, enough: Tally, random: Random): Promise<Tally> {
  const tally = { killed: 0, halfway: 0 };
  const continues = (round: number) =>
    round < rounds || (round < 3 * rounds && (tally.killed < enough.killed || tally.halfway < enough.halfway));
  // The duration of a complete run and of its steps alone, updated by every run that finishes.
  let complete = await completePass(fixture, random);
  await using host = new BerthHost({ config: fixture.config });
  const files = [join(directory, "even.cf"), join(directory, "odd.cf")] as const;
  const prepare = async (round: number) => {
    const file = files[round % 2 === 0 ? 0 : 1];
    writeFileSync(file, fleetPolicy(randomFleet(fixture, random)));
    const pass = new WaitingPass(fixture.config, file);
    await pass.ready();
    return { file, pass };
  };
  // The next process starts during the current round, because startup takes longer than a round.
  let next = prepare(0);
  try {
    for (let round = 0; continues(round); round += 1) {
      const { file, pass } = await next;
      next = prepare(round + 1);
      const options = { files: [file], ignoreLocks: true };
      const planned = stepsIn(await host.converge({ ...options, dryRun: true }));
      // Most kills are aimed at the steps, where state can be left inconsistent; the rest at any time after the start.
      const [marker, spanMs] =
        random.next() < 0.7 ? (["step", complete.stepMs] as const) : (["begin", complete.beginMs] as const);
      const ending =
        planned === 0
          ? await pass.killAfter("begin", 60_000)
          : await pass.killAfter(marker, random.next() * spanMs * 1.15);
      if (ending.killed) tally.killed += 1;
      else if (planned > 0) complete = ending;
      const repaired = await host.converge(options);
      if (stepsIn(repaired) > 0 && stepsIn(repaired) < planned) tally.halfway += 1;
      const again = await host.converge(options);
      const about = `seed ${seed}, round ${round}`;
      const failures = [...repaired.promises, ...again.promises].filter(({ outcome }) => !isFine(outcome));
      expect(
        failures.map(({ name, reason }) => `${name}: ${reason}`),
        about,
      ).toEqual([]);
      expect(
        again.promises.filter(({ outcome }) => outcome !== "kept"),
        about,
      ).toEqual([]);
    }
  } finally {
    (await next).pass.child.kill("SIGKILL");
  }
  return tally;
}

function stepsIn(report: PassReport): number {
  return report.promises.reduce((sum, { steps }) => sum + steps.length, 0);
}

async function completePass(fixture: Fixture, random: Random): Promise<ExitResult> {
  const file = join(directory, "whole.cf");
  writeFileSync(file, fleetPolicy(randomFleet(fixture, random)));
  const pass = new WaitingPass(fixture.config, file);
  await pass.ready();
  const ending = await pass.killAfter("begin", 60_000);
  expect(ending.killed).toBe(false);
  return ending;
}

function isFine(outcome: string): boolean {
  return outcome === "kept" || outcome === "repaired";
}

test("converges after a run on the embedded hypervisor is killed at any point (50 rounds)", async () => {
  const fixture: Fixture = {
    config: { ...defaultConfig, embedded: true, stateDir: join(directory, "embedded"), shutdownTimeoutMs: 0 },
    type: "kvm",
    guests: 12,
    guestXml: (name, vcpus) => tinyGuestXml({ name, type: "kvm", vcpus }),
    networkXml: (name) => `<network><name>${name}</name></network>`,
  };
  const enough = { killed: 21, halfway: 6 };
  const tally = await killRounds(fixture, 50, enough, new Random(seed));
  expect(tally.killed).toBeGreaterThanOrEqual(enough.killed);
  expect(tally.halfway).toBeGreaterThanOrEqual(enough.halfway);
}, 240_000);

test("converges after a run on libvirt's test driver is killed at any point (30 rounds)", async () => {
  await using libvirtd: PrivateLibvirtd = await startTestDriverLibvirtd();
  const fixture: Fixture = {
    config: { ...defaultConfig, uris: { test: libvirtd.testUri() }, stateDir: join(directory, "test-driver") },
    type: "test",
    guests: 12,
    guestXml: (name, vcpus) => tinyGuestXml({ name, type: "test", vcpus }),
    networkXml: (name) => `<network><name>${name}</name></network>`,
  };
  const enough = { killed: 13, halfway: 4 };
  const tally = await killRounds(fixture, 30, enough, new Random(seed + 1));
  expect(tally.killed).toBeGreaterThanOrEqual(enough.killed);
  expect(tally.halfway).toBeGreaterThanOrEqual(enough.halfway);
}, 240_000);

test("converges after a run on QEMU is killed at any point (20 rounds)", async () => {
  await using libvirtd: PrivateLibvirtd = await startLibvirtd();
  const fixture: Fixture = {
    config: {
      ...defaultConfig,
      uris: { kvm: libvirtd.qemuUri() },
      stateDir: join(directory, "qemu"),
      shutdownTimeoutMs: 100,
    },
    type: "kvm",
    guests: 4,
    guestXml: (name, vcpus) => tinyGuestXml({ name, vcpus }),
    networkXml: (name) => `<network><name>${name}</name><bridge name='${name}'/></network>`,
  };
  const enough = { killed: 7, halfway: 3 };
  const tally = await killRounds(fixture, 20, enough, new Random(seed + 2));
  expect(tally.killed).toBeGreaterThanOrEqual(enough.killed);
  expect(tally.halfway).toBeGreaterThanOrEqual(enough.halfway);
}, 240_000);
