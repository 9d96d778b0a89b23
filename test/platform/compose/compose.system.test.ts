/** Tests docker-compose.yml as it is documented: it starts with one command and behaves as the README describes. */
import { execFile } from "node:child_process";
import { existsSync, mkdtempDisposableSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { buildDebianPackage, otherRelease } from "../../support/debian-package.ts";
import { launcherIn } from "../../support/launcher.ts";
import { ComposeFleet } from "./compose-fleet.ts";
import { type Engine, startEngine } from "./engine.ts";
import { addNpm } from "./npm-layer.ts";

const checkout = fileURLToPath(new URL("../../..", import.meta.url));
const script = join(checkout, "deploy/compose.sh");
const guests = ["web1", "web2", "db1"];
const base = "berth-test-base:12";

let engine: Engine | undefined;
let environment: NodeJS.ProcessEnv = {};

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
    BERTH_PROFILE: "lan",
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

describe("the fleet of docker-compose.yml", () => {
  const fleet = useFleet(["h1", "h2", "h3"]);

  it("starts with one command and runs each guest on exactly one node, with KVM if available", async () => {
    await fleet().settled();
    expect(await fleet().compose("exec", "h1", "berth", "get", "hosts", "-o", "name")).toMatch(/h1.*h2.*h3/s);
    const owner = await fleet().ownerOf("web1");
    expect(await accelerator(fleet(), owner)).toBe(existsSync("/dev/kvm") ? "kvm" : "tcg");
  }, 120_000);

  it("shows each node's guests and the fleet status in `watch`", async () => {
    const output = await fleet().firstWatchOutput();
    for (const guest of guests) expect(output).toContain(`${guest}: running`);
    expect(output).toMatch(/as h1 sees it:\n(.+\n)*.*\b3\b/);
  }, 90_000);

  it("pauses the guests of a partitioned node and fails them over without overlap", async () => {
    const owner = await fleet().ownerOf("web1");
    const rest = fleet().hypervisors.filter((node) => node !== owner);
    await fleet().compose("partition", owner);
    await fleet().settled(rest);
    expect((await fleet().states(owner)).get("web1")).not.toBe("running");
    expect(fleet().overlaps()).toEqual([]);
  }, 120_000);

  it("has one copy of each guest after the partition heals", async () => {
    await fleet().compose("heal");
    await fleet().settled(
      undefined,
      (all) => all.filter((states) => states.has("web1") && states.get("web1") !== "shut off").length === 1,
    );
    expect(fleet().overlaps()).toEqual([]);
  }, 120_000);

  it("refuses a manual start on the wrong node, and names the owner", async () => {
    const owner = await fleet().ownerOf("web1");
    const known = await Promise.all(fleet().hypervisors.map((node) => fleet().states(node)));
    const wrong = fleet().hypervisors.find((node, index) => node !== owner && known[index]?.has("web1"));
    if (wrong === undefined) throw new Error("no other node has the definition of web1");
    // A node that was partitioned learns the new owner by gossip, after it has dropped its copy.
    const guestsSeen = async () =>
      JSON.parse(await fleet().compose("exec", wrong, "berth", "get", "guests", "-o", "json")).items;
    await expect.poll(guestsSeen, { interval: 500 }).toContainEqual(expect.objectContaining({ name: "web1", owner }));
    const start = fleet().compose("exec", wrong, "virsh", "-q", "-c", "qemu:///system", "start", "web1");
    await expect(start).rejects.toThrow(new RegExp(`\\b${owner}\\b`));
    expect((await fleet().states(wrong)).get("web1")).toBe("shut off");
  }, 60_000);

  it("fails over the guests of a node that lost power, and lets the node rejoin", async () => {
    const victim = await fleet().ownerOf("web1");
    await fleet().kill(victim);
    await fleet().settled(fleet().hypervisors.filter((node) => node !== victim));
    await fleet().powerOn(victim);
    await fleet().settled();
    expect(fleet().overlaps()).toEqual([]);
  }, 240_000);

  it("removes all containers, volumes and networks with one command", async () => {
    await fleet().down();
    const label = "label=com.docker.compose.project=berth-test";
    for (const kind of ["container", "volume", "network"]) {
      expect(await run("docker", kind, "ls", "-q", ...(kind === "container" ? ["-a"] : []), "--filter", label)).toBe(
        "",
      );
    }
  }, 90_000);
});

describe("the nodes' image", () => {
  const image = "berth-test-given";
  const build = (file: string) =>
    promisify(execFile)(script, ["build"], { env: { ...environment, BERTH_IMAGE: image, BERTH_PACKAGE: file } });
  const runIn = (name: string, program: string, ...args: readonly string[]) => {
    const isolation = [
      "--rm",
      "--network=none",
      "--security-opt=seccomp=unconfined",
      "--security-opt=apparmor=unconfined",
    ];
    return run("docker", "run", ...isolation, `--entrypoint=${program}`, name, ...args);
  };

  it("contains the Debian package, either built from the checkout or given as a file", async () => {
    // The file must be in the checkout, which is the build context.
    using directory = mkdtempDisposableSync(join(checkout, ".package-"));
    const given = join(directory.path, "given.deb");
    otherRelease(buildDebianPackage(directory.path), given, { version: "0.5.0+given" });
    await build(relative(checkout, given));
    expect(await runIn(image, "dpkg-query", "-W", "berth")).toBe("berth\t0.5.0+given\n");
    const { stdout: here } = await promisify(execFile)(launcherIn(checkout), ["--version"]);
    for (const name of [image, "berth-test-node"]) {
      expect((await runIn(name, "berth", "--version")).replace(".dirty", "")).toBe(here.replace(".dirty", ""));
    }
    await run("docker", "rmi", image);
  }, 900_000);

  it("fails to build if the given package file is missing", async () => {
    await expect(build("absent.deb")).rejects.toThrow("there is no file absent.deb");
  }, 300_000);
});

describe("two hosts and a witness, without /dev/kvm in the containers", () => {
  const fleet = useFleet(["h1", "h2"], { options: ["--witness"], environment: { BERTH_WITHOUT_KVM: "yes" } });

  it("start with one command, with three voters and no guest or libvirtd on the witness", async () => {
    await fleet().settled();
    expect(await fleet().compose("exec", "w", "berth", "status", "-o", "json")).toMatch(/"voters_total": 3/);
    expect(await fleet().compose("watch", "--once")).toMatch(/^w {2}no guest$/m);
    await expect(fleet().compose("exec", "w", "pgrep", "libvirtd")).rejects.toThrow();
  }, 120_000);

  it("run their guests under emulation and log that", async () => {
    const owner = await fleet().ownerOf("web1");
    await expect(fleet().compose("exec", owner, "test", "-e", "/dev/kvm")).rejects.toThrow();
    expect(await accelerator(fleet(), owner)).toBe("tcg");
    expect(await registers(fleet(), owner)).toContain("HLT=1");
    expect(await fleet().compose("logs", owner)).toContain("emulates");
  }, 120_000);

  it("leave their guests undisturbed while the witness is partitioned", async () => {
    const owners = await Promise.all(guests.map((guest) => fleet().ownerOf(guest)));
    const before = fleet().changes;
    await fleet().compose("partition", "w");
    await fleet().until("h1 counts two voters", 90_000, () => countsVoters(fleet(), 2));
    expect(await Promise.all(guests.map((guest) => fleet().ownerOf(guest)))).toEqual(owners);
    expect(fleet().changes).toBe(before);
    await fleet().compose("heal");
    await fleet().until("h1 counts three voters", 90_000, () => countsVoters(fleet(), 3));
  }, 240_000);

  it("run every guest on the remaining host when one host loses power", async () => {
    const victim = await fleet().ownerOf("web1");
    const rest = fleet().hypervisors.filter((node) => node !== victim);
    await fleet().kill(victim);
    await fleet().settled(rest);
    expect(await registers(fleet(), await fleet().ownerOf("web1"))).toContain("HLT=1");
    await fleet().powerOn(victim);
    await fleet().settled();
    expect(fleet().overlaps()).toEqual([]);
  }, 240_000);
});

function useFleet(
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

async function accelerator(fleet: ComposeFleet, node: string): Promise<string | undefined> {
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
function registers(fleet: ComposeFleet, node: string): Promise<string> {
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
async function countsVoters(fleet: ComposeFleet, count: number): Promise<boolean> {
  const status = await fleet.compose("exec", "h1", "berth", "status", "-o", "json").catch(() => "");
  return status.includes(`"voters_heard": ${count}`);
}

async function run(file: string, ...args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(file, args, { env: environment, maxBuffer: 64 << 20 });
  return stdout;
}
