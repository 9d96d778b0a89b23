/** The shared storages that run in User-mode Linux. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createVolumeGroup, enableLvm, loginIscsi, withoutUdev } from "../lab/iscsi.ts";
import { startLioTarget } from "../lab/lio.ts";
import type { Machine } from "../lab/machine.ts";
import { mountNfs, nfsExport, startNfsServer } from "../lab/nfs.ts";
import { startNfsFence } from "../lab/nfs-fence.ts";
import { type LabStorageSetUp, readSectors, startLabTestbed } from "./lab-testbed.ts";
import type { Storage } from "./testbed.ts";
import { diskXml } from "./writing-guest.ts";

export const nfsLeaseSeconds = 20;

/** A directory of the test machine. Berth could not tell that a file on hostfs is the same on both hosts, hence FUSE on top. */
const directorySetUp: LabStorageSetUp = async (lab, hosts) => {
  const image = join(lab.directory, "shared/db.img");
  mkdirSync(dirname(image));
  writeFileSync(image, Buffer.alloc(8 << 20));
  const attach = (host: Machine) => host.run(`modprobe fuse; mkdir /mnt/shared; bindfs ${dirname(image)} /mnt/shared`);
  await Promise.all(hosts.map(attach));
  return {
    // hostfs has no direct I/O, but passes each write on at once.
    disk: diskXml("file", "<source file='/mnt/shared/db.img'/>", "writeback"),
    attach,
    cutPath: () => Promise.reject(new Error("a directory has no path to cut")),
    read: async () => readFileSync(image),
  };
};

function nfsSetUp(version: 3 | 4, { fenced = false } = {}): LabStorageSetUp {
  return async (lab, hosts) => {
    const nas = await lab.boot("nas");
    await startNfsServer(nas, { leaseSeconds: nfsLeaseSeconds });
    await nas.run(`truncate -s 8M ${nfsExport}/db.img`);
    const config = fenced ? [(await startNfsFence(nas, ["h1", "h2"])).config] : [];
    const attach = (host: Machine) => mountNfs(host, nas, version);
    const [mountPoint] = await Promise.all(hosts.map(attach));
    return {
      disk: diskXml("file", `<source file='${mountPoint}/db.img'/>`),
      config,
      attach,
      cutPath: (host) => lab.cut(host, "nas"),
      read: () => readSectors(nas, `${nfsExport}/db.img`),
    };
  };
}

const lvmSetUp: LabStorageSetUp = async (lab, [h1, h2]) => {
  const nas = await lab.boot("nas");
  await startLioTarget(nas);
  const attach = async (host: Machine) => {
    await enableLvm(host);
    return loginIscsi(host, nas);
  };
  const [luns] = await Promise.all([attach(h1), attach(h2)]);
  const [volume] = await createVolumeGroup(h1, "guests", luns, ["db"]);
  return {
    disk: diskXml("block", `<source dev='${volume}'/>`),
    config: ["scsi_reservations: true"],
    dropIn: withoutUdev,
    attach,
    cutPath: (host) => lab.cut(host, "nas"),
    // The first volume follows 1 MiB of metadata.
    read: () => readSectors(nas, "/dev/ubda", "skip=1 iflag=direct"),
  };
};

export const labDirectory: Storage = { name: "directory", start: () => startLabTestbed(directorySetUp) };
export const nfs3: Storage = { name: "nfs3", onPathLoss: "waits", start: () => startLabTestbed(nfsSetUp(3)) };
export const nfs4: Storage = { name: "nfs4", onPathLoss: "moves", start: () => startLabTestbed(nfsSetUp(4)) };
export const nfs4Fenced: Storage = {
  name: "nfs4-fence",
  onPathLoss: "moves",
  start: () => startLabTestbed(nfsSetUp(4, { fenced: true })),
};
export const lvm: Storage = { name: "lvm", onPathLoss: "moves", start: () => startLabTestbed(lvmSetUp) };
