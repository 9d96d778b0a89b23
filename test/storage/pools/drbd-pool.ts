import { profiles } from "@berth/claims";
import { enableLvm } from "../lab/iscsi.ts";
import { type LabStorageSetUp, readSectors, startLabTestbed } from "../scenarios/lab-testbed.ts";
import { localDisk } from "./local-disk.ts";
import { preparation } from "./manual.ts";
import type { PoolKind } from "./pool-contract.ts";

/** Each host's disk has other contents of its own, which no volume may show. */
export const createGroup = `yes $(hostname) | head -c 128M >/dev/ubda; ${preparation("drbd", "h1").replace("sdb", "ubda")}`;

const setUp =
  (volumes: number): LabStorageSetUp =>
  async (lab, hosts, berth) => {
    await Promise.all(
      hosts.map(async (host) => {
        await enableLvm(host);
        await host.run(
          `${createGroup}; mkdir -p /var/lib/drbd /usr/lib/berth; ln -sfn ${berth.directory} /usr/lib/berth/current; sync`,
        );
      }),
    );
    return {
      disk: await localDisk(hosts[0]),
      attach: enableLvm,
      cutPath: () => lab.cut("h1", "h2"),
      read: (owner) => readSectors(owner, "$(echo /dev/drbd/by-res/*-moved/0)", "iflag=direct"),
      isWhole: async () =>
        (await hosts[0].run("cat /proc/drbd")).match(/Connected.*UpToDate\/UpToDate/g)?.length === volumes,
    };
  };

/** @param volumes how many volumes the guest has when a fault strikes */
export const drbdPool = (volumes: number): PoolKind => ({
  format: "raw",
  hasSnapshots: false,
  type: "drbd",
  listing: "ls /etc/drbd.d",
  broken: () => ["drbd:other --hosts h1,h2", /On h2: .*"other" not found/],
  withVolume: (name, work) =>
    `drbdadm primary ${name}; ${work(`/dev/drbd/by-res/${name}/0`)}; udevadm settle; drbdadm secondary ${name}`,
  start: () => startLabTestbed(setUp(volumes), { profile: profiles.standard }),
});
