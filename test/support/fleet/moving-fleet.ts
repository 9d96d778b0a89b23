import { execFile, spawn } from "node:child_process";
import { mkdirSync, readdirSync } from "node:fs";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { agentClient } from "@berth/agent/api/client";
import type { MoveItem } from "@berth/agent/migration/calls";
import { makeDisk } from "./disk-record.ts";
import { Fleet, type FleetInit } from "./fleet.ts";
import { type FleetHost, launcher } from "./fleet-host.ts";
import { cardOf, localFolder } from "./moving-guests.ts";

/** Starts the fleet. A guest named `local` has its disk on h1. Each host has the bridge `br0` until its next boot. */
export async function startMovingFleet(init: FleetInit): Promise<Fleet> {
  const guests = init.guests.map((guest) => ({ ...guest, host: "web" }));
  const fleet = await Fleet.start({ profile: "lan", ...init, guests, berth: false });
  for (const host of fleet.hosts) {
    mkdirSync(host.disk(localFolder), { recursive: true });
    const bridge = `ip link add br0 address $(cat /sys/class/net/eth0/address) type bridge; ip addr flush eth0; ip link set eth0 master br0`;
    await host.libvirtd.run("sh", "-ec", `${bridge}; ip addr add ${host.address}/24 dev br0; ip link set br0 up`);
  }
  makeDisk(fleet.host("h1").disk(`${localFolder}/local.img`));
  fleet.host("h1").setClass("web", true);
  await fleet.startBerth();
  await fleet.calm(fleet.guests);
  for (const host of fleet.hosts) host.setClass("web", true);
  await Promise.all(fleet.hosts.map((host) => agentOf(host).reload()));
  return fleet;
}

export function berth(host: FleetHost, line: string): Promise<{ code: number; stdout: string; stderr: string }> {
  return host.libvirtd.run(launcher, ...line.split(" ")).then(
    (output) => ({ code: 0, ...output }),
    ({ code, stdout, stderr }) => ({ code, stdout, stderr }),
  );
}

/** Returns the guest's owner and the other hosts, once the fleet is steady and a live migration to `to` is possible. */
export async function route(fleet: Fleet, guest: string): Promise<[from: FleetHost, to: FleetHost, third: FleetHost]> {
  const from = await fleet.ownerOf(guest);
  const [to = from, third = from] = fleet.hosts.filter((host) => host !== from);
  await fleet.calm([guest]);
  const plan = () => agentOf(from).move(from.name, "plan", { guest, to: to.name });
  await fleet
    .until("a live migration is possible", async () => (await plan()).how === "live", { withinMs: 20_000 })
    .catch(async () => {
      throw new Error(`${guest} cannot be live-migrated: ${(await plan()).reason}`);
    });
  return [from, to, third];
}

export async function moveOf(from: FleetHost, guest: string): Promise<MoveItem | undefined> {
  return (await agentOf(from).move(from.name, "list", {})).items.find((item) => item.guest === guest);
}

export function localFiles(host: FleetHost): string[] {
  return readdirSync(host.disk(localFolder));
}

/** The returned array grows with each response of the answering guest until `host` stops. */
export async function answersAt(host: FleetHost, number: number): Promise<readonly number[]> {
  const { mac, address } = cardOf(number);
  await host.libvirtd.run("ip", "neigh", "replace", address, "lladdr", mac, "dev", "br0");
  const [command, ...args] = host.libvirtd.inside(
    process.execPath,
    fileURLToPath(new URL("asker.ts", import.meta.url)),
    address,
  );
  const answers: number[] = [];
  createInterface(spawn(command, args, { stdio: ["ignore", "pipe", "inherit"] }).stdout).on("line", (line) =>
    answers.push(Number(line)),
  );
  return answers;
}

/** `--unsafe` is needed because libvirt cannot know that these hosts share a local directory. */
export async function virshMigrate(
  from: FleetHost,
  to: FleetHost,
  guest: string,
  ...more: readonly string[]
): Promise<void> {
  const ends = ["-c", from.libvirtd.qemuUri(), "migrate", guest, to.libvirtd.qemuUri(), `tcp://${to.address}`];
  await promisify(execFile)("virsh", [...ends, "--live", "--unsafe", ...more]);
}

export function agentOf({ socketPath }: Pick<FleetHost, "socketPath">) {
  return agentClient({ socketPath });
}

/** Gives each host an address in 10.78.0.0/24, before its agent starts. The fabric's cuts spare that network. */
export async function addSecondNetwork(fleet: Fleet): Promise<void> {
  fleet.fabric.sparedNetwork = "10.78.0.0/24";
  for (const [index, host] of fleet.hosts.entries()) {
    await host.libvirtd.run("ip", "address", "add", `10.78.0.${index + 1}/24`, "dev", "eth0");
    const [one, other] = [host.address, `10.78.0.${index + 1}`].map((ip) => `/ip4/${ip}/tcp/7946`);
    await berth(host, `fleet address ${one} ${other} --listen ${one} --listen ${other}`);
  }
}
