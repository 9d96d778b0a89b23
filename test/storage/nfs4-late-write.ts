/**
 * Runs in a lab machine. A QEMU loses its NFS server during a write, the server revokes its lock, a successor writes,
 * and the server becomes reachable again. Prints which write ends up on the disk.
 */
import { execFileSync, spawn } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { statfs } from "node:fs/promises";
import type { ProcessIdentity } from "@berth/claims";
import { openFiles } from "@berth/storage";
import { isAlive, killProcess, processAt, threadStates } from "../../packages/drivers/src/libvirt/guest-process.ts";
import { QemuFreezer } from "../../packages/drivers/src/libvirt/qemu-freezer.ts";
import { until } from "../support/until.ts";

const writes = ["none", "first", "late", "successor's"];
const clients = "/proc/fs/nfsd/clients";
const freezer = new QemuFreezer({ isRemote: () => true });

const setLink = (state: "up" | "down") => execFileSync("ip", ["link", "set", "lo", state]);
const waitFor = (condition: () => boolean) => until(String(condition), condition, 60_000, 100);
const onDisk = (name: string) => writes[readFileSync(`/mnt/export/${name}`).readUInt8()];

async function hungWriter(name: string): Promise<ProcessIdentity> {
  writeFileSync(`/mnt/export/${name}`, Buffer.alloc(4096));
  const qemu = spawn("qemu-io", ["-f", "raw", "-t", "none", `/mnt/nfs4/${name}`], { stdio: ["pipe", "pipe", 2] });
  let output = "";
  qemu.stdout?.on("data", (chunk) => {
    output += chunk;
  });
  qemu.stdin?.write(`write -P ${writes.indexOf("first")} 0 4096\n`);
  await waitFor(() => output.includes("wrote"));
  const writer = processAt(qemu.pid ?? 0) as ProcessIdentity;
  setLink("down");
  qemu.stdin?.write(`write -P ${writes.indexOf("late")} 0 4096\n`);
  await waitFor(() => [...threadStates(writer.pid).values()].includes("D"));
  return writer;
}

async function failOverAndReconnect(name: string): Promise<void> {
  for (const client of readdirSync(clients)) writeFileSync(`${clients}/${client}/ctl`, "expire\n");
  writeFileSync(`/mnt/export/${name}`, Buffer.alloc(4096, writes.indexOf("successor's")), { flag: "r+" });
  setLink("up");
  await statfs("/mnt/nfs4");
}

function storageOf(writer: ProcessIdentity): string {
  const state = freezer.inspect("frozen", writer);
  return state.kind === "frozen" && state.holdsLocks ? state.storage : state.kind;
}

const frozen = await hungWriter("frozen");
freezer.freeze("frozen", frozen);
await waitFor(() => storageOf(frozen) === "waits");
await failOverAndReconnect("frozen");
await waitFor(() => /responds|frozen/.test(storageOf(frozen)));
killProcess(frozen);
await waitFor(() => !isAlive(frozen));
console.log(`frozen: the ${onDisk("frozen")} write`);

const killed = await hungWriter("killed");
killProcess(killed);
// The killed process cannot exit until the server is back, but it closes its files immediately.
await waitFor(() => openFiles(killed.pid).length === 0);
await failOverAndReconnect("killed");
await waitFor(() => !isAlive(killed) && onDisk("killed") === "late");
console.log(`killed: the ${onDisk("killed")} write`);
