import { profiles } from "@berth/claims";
import type { Machine } from "../lab/machine.ts";
import { nfsExport, startNfsServer } from "../lab/nfs.ts";
import { readSectors, startLabTestbed } from "../scenarios/lab-testbed.ts";
import { localDisk } from "./local-disk.ts";
import { preparation } from "./manual.ts";
import type { PoolKind } from "./pool-contract.ts";

const mount = (host: Machine) =>
  host.run(`modprobe nfsv4; ${preparation("dir", host.name)}\nmount --mkdir -t nfs4 nas:/backups /mnt/backups`);

export const nfsPool: PoolKind = {
  format: "qcow2",
  hasSnapshots: true,
  type: "dir",
  listing: "ls /srv/guests",
  backups: "/mnt/backups",
  broken: () => ["dir:/var/lib", /On h2: no shared storage is mounted/],
  withVolume: (name, work) => `setpriv --reuid=libvirt-qemu ${work(`/srv/guests/${name}.qcow2`)}`,
  start: () =>
    startLabTestbed(
      async (lab, hosts) => {
        const nas = await lab.boot("nas");
        await startNfsServer(nas, { leaseSeconds: 20, squash: "root_squash" });
        await nas.run(`install -d -o libvirt-qemu ${nfsExport}/guests; install -d -o nobody ${nfsExport}/backups`);
        await Promise.all(hosts.map(mount));
        return {
          disk: await localDisk(hosts[0]),
          attach: mount,
          cutPath: (host) => lab.cut(host, "nas"),
          async read() {
            await nas.run(
              `cp ${nfsExport}/guests/*-moved.qcow2 /run/db.qcow2; qemu-img convert /run/db.qcow2 /run/db.raw`,
            );
            return readSectors(nas, "/run/db.raw");
          },
        };
      },
      { profile: profiles.standard },
    ),
};
