import { profiles } from "@berth/claims";
import { expect, it } from "vitest";
import { enableLvm } from "../lab/iscsi.ts";
import { type LabStorageSetUp, readSectors, startLabTestbed } from "../scenarios/lab-testbed.ts";
import { liveMigration, otherThan, settle } from "../scenarios/scenarios.ts";
import { localDisk } from "./local-disk.ts";
import { poolContract } from "./pool-contract.ts";

/** Each host's disk has other contents of its own, which no volume may show. */
const createGroup = "yes $(hostname) | head -c 128M >/dev/ubda; vgcreate -qy vg0 /dev/ubda";

const setUp: LabStorageSetUp = async (lab, hosts, berth) => {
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
    isWhole: async () => (await hosts[0].run("cat /proc/drbd")).match(/Connected.*UpToDate\/UpToDate/g)?.length === 2,
  };
};

poolContract(
  {
    format: "raw",
    hasSnapshots: false,
    source: () => "drbd:vg0 --hosts h1,h2",
    broken: () => ["drbd:other --hosts h1,h2", /On h2: .*"other" not found/],
    withVolume: (name, work) =>
      `drbdadm primary ${name}; ${work(`/dev/drbd/by-res/${name}/0`)}; udevadm settle; drbdadm secondary ${name}`,
    start: () => startLabTestbed(setUp, profiles.standard),
  },
  ({ bed, berth }) =>
    it("fills a replaced disk from the current replicas", async () => {
      const standby = otherThan(await settle(bed()));
      await bed().sh(standby, `drbdadm detach all; vgchange -an vg0; ${createGroup}`);
      expect(await berth("pool repair db")).toContain(`on ${standby} is created anew`);
      await liveMigration(bed());
    }),
);
