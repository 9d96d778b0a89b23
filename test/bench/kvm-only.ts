/** Measures what other hypervisors' adapters cost a KVM-only host, against the first release, which had none. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fleetPolicy } from "../../packages/agent/test/policy/fleet-policy.ts";
import { launcherIn } from "../support/launcher.ts";
import { startLibvirtd } from "../support/libvirtd.ts";
import { installReleasedCheckout } from "../support/released-checkout.ts";
import { tinyGuestXml } from "../support/tiny-guest.ts";
import type { Figure, Target } from "./figures.ts";
import { measureInterleaved, type Program } from "./process.ts";

const guests = 10;
/** Two runs of the same program differ by about this factor. */
const limit = 1.1;

export async function measureKvmOnly(
  directory: string,
  runs: number,
): Promise<{ readonly figures: readonly Figure[]; readonly targets: readonly Target[] }> {
  const releasedCheckout = installReleasedCheckout();
  const policy = join(directory, "kvm-only.cf");
  const names = Array.from({ length: guests }, (_, index) => `guest-${index}`);
  const lines = names.map((name) => ({
    name,
    type: "kvm",
    state: "suspended",
    resources: { env_spec: tinyGuestXml({ name }) },
  }));
  writeFileSync(policy, fleetPolicy(lines), { mode: 0o600 });
  const libvirtd = await startLibvirtd();
  try {
    const programs = [join(import.meta.dirname, "../.."), releasedCheckout].map((checkout, index): Program => {
      const directories = {
        BERTH_STATE_DIR: join(directory, `state-${index}`),
        BERTH_RUN_DIR: join(directory, `run-${index}`),
      };
      const environment = { ...directories, BERTH_URIS: `kvm=${libvirtd.qemuUri()}` };
      return { command: launcherIn(checkout), args: ["converge", "-K", policy], environment };
    });
    const samples = await measureInterleaved(programs.map((program) => ({ program, runs })));
    const figures = samples.map((sample, index) => {
      return {
        program: `berth converge${index === 0 ? "" : ", released"}`,
        fleet: "KVM only",
        guests,
        runs,
        ...sample,
      };
    });
    const pairs = {
      "CPU time of a cold pass": samples.map(({ cpuSeconds }) => cpuSeconds),
      "peak memory of a cold pass": samples.map(({ peakMib }) => peakMib),
      "memory of the dead-man": await Promise.all(programs.map(deadManKib)),
    };
    const targets = Object.entries(pairs).map(([what, [now = Number.NaN, before = 0]]) => {
      return { what: `KVM only: ${what}`, limit, seen: now / before, unit: "x released" };
    });
    return { figures, targets };
  } finally {
    await libvirtd.stop();
  }
}

async function deadManKib({ command, environment }: Program): Promise<number> {
  const child = spawn(command, ["dead-man"], { env: { ...process.env, ...environment } });
  const ended = once(child, "exit");
  try {
    for await (const line of createInterface(child.stderr)) if (line.includes("STARTED")) break;
    return Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${child.pid}/status`, "utf8"))?.[1]);
  } finally {
    child.kill("SIGKILL");
    await ended;
  }
}
