import { readFileSync } from "node:fs";
import { directorySetUp, startCephServer } from "../scenarios/native-storages.ts";
import { startNativeTestbed } from "../scenarios/native-testbed.ts";
import { poolContract } from "./pool-contract.ts";

let ceph: Awaited<ReturnType<typeof startCephServer>>;
const access = () => `--monitors ${ceph.server.address} --key-file ${ceph.directory}/libvirt.key`;

poolContract({
  type: "rbd",
  format: "raw",
  hasSnapshots: true,
  source: () => `rbd:rbd ${access()}`,
  broken: () => [`rbd:other ${access()}`, /On h2: .*other/],
  withVolume: (name, work) => work(`rbd:rbd/${name}:conf=${ceph.directory}/ceph.conf`),
  start: () =>
    startNativeTestbed(async (fleet, stack) => {
      ceph = await startCephServer(fleet, stack);
      return {
        // With a cache, librbd would acknowledge writes that Ceph does not have.
        disk: (await directorySetUp(fleet)).disk.replace("writeback", "none"),
        async read() {
          await ceph.cluster.run("rbd export --no-progress $(rbd ls | grep moved) - >db.img");
          return readFileSync(`${ceph.directory}/db.img`);
        },
      };
    }),
});
