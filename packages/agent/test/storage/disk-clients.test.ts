import { spawn } from "node:child_process";
import { once } from "node:events";
import { processAt } from "@berth/drivers/libvirt/guest-process";
import type { StorageBackend, StorageHost } from "@berth/storage";
import { expect, it, onTestFinished } from "vitest";
import { DiskClients } from "../../src/storage/disk-clients.ts";

it.each([
  ["was the only client", [["qemu"]], true, ["qemu"]],
  [
    "has outlasted a backup",
    [
      ["backup", "qemu"],
      ["qemu", "next"],
    ],
    true,
    ["qemu"],
  ],
  ["cannot be told from a backup", [["backup", "qemu"]], true, []],
  ["is still alive", [["qemu"]], false, []],
])("the eviction of a QEMU that %s", async (_, sightings, exits, expected) => {
  const qemu = spawn("cat");
  onTestFinished(() => void qemu.kill());
  const evicted: string[] = [];
  const clients = new DiskClients({} as StorageHost, () => []);
  for (const [index, found] of sightings.entries()) {
    const backend: Partial<StorageBackend> = {
      clients: async () => found,
      evict: async (_location, _host, client) => void evicted.push(client),
    };
    await clients.observe(
      "db",
      { place: "vms/db", location: {}, backend: backend as StorageBackend },
      () => processAt(qemu.pid ?? 0),
      index * 60_000,
    );
  }
  if (exits) await Promise.all([once(qemu, "exit"), qemu.kill()]);
  await clients.evict("db");
  expect(evicted).toEqual(expected);
});
