import { profiles } from "@berth/claims";
import { mountNfs, nfsExport, startNfsServer } from "../lab/nfs.ts";
import { readSectors, startLabTestbed } from "../scenarios/lab-testbed.ts";
import { localDisk } from "./local-disk.ts";
import { poolContract } from "./pool-contract.ts";

poolContract({
  format: "qcow2",
  hasSnapshots: true,
  source: () => "dir:/mnt/nfs4",
  broken: () => ["dir:/var/lib", /On h2: no shared storage is mounted/],
  withVolume: (name, work) => `setpriv --reuid=libvirt-qemu ${work(`/mnt/nfs4/${name}.qcow2`)}`,
  start: () =>
    startLabTestbed(async (lab, hosts) => {
      const nas = await lab.boot("nas");
      await startNfsServer(nas, { leaseSeconds: 20, squash: "root_squash" });
      await nas.run(`chown libvirt-qemu: ${nfsExport}; chmod 755 ${nfsExport}`);
      await Promise.all(hosts.map((host) => mountNfs(host, nas, 4)));
      return {
        disk: await localDisk(hosts[0]),
        attach: (host) => mountNfs(host, nas, 4),
        cutPath: (host) => lab.cut(host, "nas"),
        async read() {
          await nas.run(`cp ${nfsExport}/*-moved.qcow2 /run/db.qcow2; qemu-img convert /run/db.qcow2 /run/db.raw`);
          return readSectors(nas, "/run/db.raw");
        },
      };
    }, profiles.standard),
});
