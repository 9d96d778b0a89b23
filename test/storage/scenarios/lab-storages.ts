import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createVolumeGroup, enableLvm, loginIscsi, startIscsiTarget } from "../lab/iscsi.ts";
import { startLioTarget } from "../lab/lio.ts";
import type { Machine } from "../lab/machine.ts";
import { mountNfs, nfsExport, startNfsServer } from "../lab/nfs.ts";
import { startNfsFence } from "../lab/nfs-fence.ts";
import { type LabStorageSetUp, readSectors, startLabTestbed } from "./lab-testbed.ts";
import type { Storage } from "./testbed.ts";
import { diskXml } from "./writing-guest.ts";

export const nfsLeaseSeconds = 20;

/** Mounts a directory through FUSE, because on hostfs Berth could not tell that both hosts see the same file. */
const directorySetUp: LabStorageSetUp = async (lab, hosts) => {
  const image = join(lab.directory, "shared/db.img");
  mkdirSync(dirname(image));
  writeFileSync(image, Buffer.alloc(8 << 20));
  const attach = (host: Machine) => host.run(`modprobe fuse; mkdir /mnt/shared; bindfs ${dirname(image)} /mnt/shared`);
  await Promise.all(hosts.map(attach));
  return {
    // hostfs has no direct I/O, but passes each write through immediately.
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

async function isActiveOnce(hosts: readonly Machine[]): Promise<boolean> {
  const results = await Promise.all(hosts.map((host) => host.attempt("test -b /dev/mapper/guests-db")));
  return results.filter(({ status }) => status === 0).length === 1;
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
  const offset = await h1.run("pvs --noheadings --units b --nosuffix -o pe_start");
  return {
    disk: diskXml("block", `<source dev='${volume}'/>`),
    config: ["scsi_reservations: true"],
    attach,
    cutPath: (host) => lab.cut(host, "nas"),
    read: () => readSectors(nas, "/dev/ubda", `skip=${offset} iflag=skip_bytes,direct`),
  };
};

/** The volume has activation skip set, because starting a pool would otherwise activate it. */
const lvmPoolSetUp: LabStorageSetUp = async (lab, [h1, h2]) => {
  const nas = await lab.boot("nas");
  await startIscsiTarget(nas);
  const login = (host: Machine) => enableLvm(host).then(() => loginIscsi(host, nas));
  const startPool = (host: Machine) => host.run("virsh pool-create-as guests logical --source-name guests");
  const [luns] = await Promise.all([login(h1), login(h2)]);
  await createVolumeGroup(h1, "guests", luns, ["db"]);
  await h1.run("lvchange --setactivationskip y guests/db");
  await Promise.all([startPool(h1), startPool(h2)]);
  return {
    disk: diskXml("volume", "<source pool='guests' volume='db'/>"),
    attach: (host) => login(host).then(() => startPool(host)),
    isWhole: () => isActiveOnce([h1, h2]),
    cutPath: (host) => lab.cut(host, "nas"),
    // The first volume follows 1 MiB of metadata.
    read: () => readSectors(nas, "/dev/ubda", "skip=1"),
  };
};

export const labDirectory: Storage = {
  name: "directory",
  start: (options) => startLabTestbed(directorySetUp, options),
};
export const nfs3: Storage = {
  name: "nfs3",
  onPathLoss: "waits",
  start: (options) => startLabTestbed(nfsSetUp(3), options),
};
export const nfs4: Storage = {
  name: "nfs4",
  onPathLoss: "moves",
  start: (options) => startLabTestbed(nfsSetUp(4), options),
};
export const nfs4Fenced: Storage = {
  name: "nfs4-fence",
  onPathLoss: "moves",
  start: (options) => startLabTestbed(nfsSetUp(4, { fenced: true }), options),
};
export const lvm: Storage = {
  name: "lvm",
  onPathLoss: "moves",
  start: (options) => startLabTestbed(lvmSetUp, options),
};
export const lvmPool: Storage = { name: "lvm-pool", start: (options) => startLabTestbed(lvmPoolSetUp, options) };
