import { execFile } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll } from "vitest";
import { ComposeFleet } from "./compose-fleet.ts";
import { type Engine, startEngine } from "./engine.ts";
import { addNpm } from "./npm-layer.ts";

export const checkout = fileURLToPath(new URL("../../..", import.meta.url));
export const script = join(checkout, "deploy/compose.sh");
export const guests = ["web1", "web2", "db1"];
const base = "berth-test-base:12";

let engine: Engine | undefined;
export let environment: NodeJS.ProcessEnv = {};

/** Starts a private engine for the tests of one file, and builds the nodes' image. */
export function useEngine(): void {
  beforeAll(async () => {
    engine = await startEngine();
    environment = {
      ...process.env,
      ...engine.environment,
      COMPOSE_PROJECT_NAME: "berth-test",
      BERTH_NET: "10.78.78",
      BERTH_IMAGE: "berth-test-node",
      BERTH_BASE: base,
      // The base image has all required packages, so that the layers above it need the network only for npm.
      BERTH_BASE_PACKAGES:
        "libvirt-daemon-system,libvirt-clients,qemu-system-x86,dnsmasq-base,iproute2,iptables,nftables,procps,tini",
      BERTH_PROFILE: "lan-guarded",
    };
    const hasBase = (await run("docker", "images", "-q", base)) !== "";
    if (!hasBase) {
      await run(script, "base");
      await addNpm(base, environment);
    }
    await run(script, "build");
    await engine.isolate();
  }, 900_000);

  afterAll(() => engine?.stop(), 90_000);
}

export function useFleet(
  hypervisors: readonly string[],
  more: { readonly options?: readonly string[]; readonly environment?: NodeJS.ProcessEnv } = {},
): () => ComposeFleet {
  let fleet: ComposeFleet | undefined;
  beforeAll(async () => {
    fleet = new ComposeFleet({ hypervisors, guests, environment: { ...environment, ...more.environment } });
    await fleet.up(...(more.options ?? []));
  }, 300_000);
  afterAll(() => fleet?.down(), 90_000);
  return () => {
    if (fleet === undefined) throw new Error("there is no fleet on this machine");
    return fleet;
  };
}

export async function accelerator(fleet: ComposeFleet, node: string): Promise<string | undefined> {
  const commandLine = await fleet.compose(
    "exec",
    node,
    "sh",
    "-c",
    "tr '\\0' ' ' < /proc/$(cat /run/libvirt/qemu/web1.pid)/cmdline",
  );
  return /-accel (\w+)/.exec(commandLine)?.[1];
}

/** Returns the CPU registers of `web1`. A halted CPU shows that the guest executed its ROM to the end. */
export function registers(fleet: ComposeFleet, node: string): Promise<string> {
  const commandLine = [
    "virsh",
    "-q",
    "-c",
    "qemu:///system",
    "qemu-monitor-command",
    "web1",
    "--hmp",
    "info registers",
  ];
  return fleet.compose("exec", node, ...commandLine);
}

/** Whether `count` voters responded to h1's last lease renewal. */
export async function countsVoters(fleet: ComposeFleet, count: number): Promise<boolean> {
  const status = await fleet.compose("exec", "h1", "berth", "status", "-o", "json").catch(() => "");
  return status.includes(`"voters_heard": ${count}`);
}

export async function run(file: string, ...args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(file, args, { env: environment, maxBuffer: 64 << 20 });
  return stdout;
}
