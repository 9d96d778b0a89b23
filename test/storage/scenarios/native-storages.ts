import { randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Fleet } from "../../support/fleet/fleet.ts";
import { FleetHost } from "../../support/fleet/fleet-host.ts";
import { cephDiskXml, startCeph } from "../ceph-cluster.ts";
import { type NativeStorage, startNativeTestbed } from "./native-testbed.ts";
import type { Storage } from "./testbed.ts";
import { diskXml, hostNames } from "./writing-guest.ts";

export async function directorySetUp(fleet: Fleet): Promise<NativeStorage> {
  const image = join(fleet.storage, "db.img");
  writeFileSync(image, Buffer.alloc(8 << 20));
  return { disk: diskXml("file", `<source file='${image}'/>`, "writeback"), read: async () => readFileSync(image) };
}

export async function startCephServer(fleet: Fleet, stack: AsyncDisposableStack, images?: string[]) {
  const { fabric, recorder, folder } = fleet;
  const identity = { name: "h4", number: 4, hostUuid: randomUUID() };
  const server = new FleetHost({ fabric, recorder, folder, ...identity, containers: false, qemuSettings: [] });
  stack.defer(() => server.stop());
  await server.powerOn();
  const directory = join(folder, "ceph");
  return { server, directory, cluster: await startCeph(server, directory, images) };
}

async function cephSetUp(fleet: Fleet, stack: AsyncDisposableStack): Promise<NativeStorage> {
  const { server, directory, cluster: image } = await startCephServer(fleet, stack, ["disk", ...hostNames]);
  await image.defineSecrets(fleet.hosts);
  // With a cache, librbd would acknowledge writes that Ceph does not have.
  const diskOf = (name: string) => cephDiskXml(server.address, name).replace("type='raw'", "$& cache='none'");
  return {
    disk: diskOf("disk"),
    pinnedDisks: diskOf,
    server,
    async read() {
      await image.read();
      return readFileSync(join(directory, "disk.img"));
    },
  };
}

export const nativeDirectory: Storage = {
  name: "native-directory",
  start: (options) => startNativeTestbed(directorySetUp, options),
};
export const ceph: Storage = {
  name: "ceph",
  onPathLoss: "moves",
  start: (options) => startNativeTestbed(cephSetUp, options),
};
