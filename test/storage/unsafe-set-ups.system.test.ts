/** Storage on which the standby could open the guest's disk, but would not see its last writes. */
import { agentClient } from "@berth/agent/api/client";
import { expect, it } from "vitest";
import { createDrbdPair, drbdPort } from "./lab/drbd.ts";
import { enableLvm, loginIscsi } from "./lab/iscsi.ts";
import { startLioTarget } from "./lab/lio.ts";
import type { Machine } from "./lab/machine.ts";
import { type LabStorageSetUp, readSectors, startLabTestbed } from "./scenarios/lab-testbed.ts";
import { diagnose, nextWrite, otherThan, until } from "./scenarios/scenarios.ts";
import { diskXml } from "./scenarios/writing-guest.ts";

const onDevice = (path: string) => ({
  disk: diskXml("block", `<source dev='${path}'/>`),
  attach: async () => {},
  cutPath: async () => {},
  read: (host: Machine) => readSectors(host, path, "iflag=direct"),
});

/** With DRBD's default timing, the standby can still look in sync when the failover begins. */
const twoPrimaries: LabStorageSetUp = async (lab, hosts) => {
  const device = await createDrbdPair(hosts, { name: "db", settings: "net { protocol C; allow-two-primaries; }" });
  for (const host of hosts)
    await host.run("until grep -q UpToDate/UpToDate /proc/drbd; do sleep 0.2; done; drbdadm primary db");
  return { ...onDevice(device), cutPath: () => lab.cut("h1", "h2", drbdPort()) };
};

const thinPool: LabStorageSetUp = async (lab, [h1, h2]) => {
  const nas = await lab.boot("nas");
  await Promise.all([startLioTarget(nas), enableLvm(h1), enableLvm(h2)]);
  const [lun] = await loginIscsi(h1, nas);
  await h1.run(`vgcreate -q guests ${lun}; lvcreate -qy -T guests/pool -L 32M -V 16M -n db`);
  // LVM activates the group by itself when the unit appears.
  await loginIscsi(h2, nas);
  await h2.run("until [ -b /dev/guests/db ]; do sleep 0.2; done");
  return onDevice("/dev/guests/db");
};

it.each([
  ["DRBD with two primaries", twoPrimaries, /Berth does not manage its DRBD/, /out of date/],
  ["a thin pool that is active on both hosts", thinPool, /may have been active/, /may have been active/],
])(
  "a guest on %s stays off when its host fails, as status has said before",
  { timeout: 600_000 },
  async (_, setUp, before, after) => {
    await using bed = await startLabTestbed(setUp);
    try {
      const { host: owner } = await nextWrite(bed);
      const standby = agentClient({ socketPath: bed.socketOf(otherThan(owner)) });
      const reports = async (why: RegExp) =>
        (await standby.list("guests")).items.some(({ failover }) =>
          failover?.obstacles.some((each) => why.test(each.why)),
        );
      await until("the standby votes and is not ready", async () => {
        const { claims } = await standby.snapshot();
        return claims.votersHeard >= 3 && claims.voter?.quarantineMs === 0 && (await reports(before));
      });
      await bed.cutStorage(owner);
      await nextWrite(bed, owner, performance.now() + 1_000);
      const dueMs = (await bed.powerCut(owner)) + 5 * bed.profile.fenceMs;
      await until(
        "a failover is overdue, and status says why",
        async () =>
          performance.now() > dueMs && after.test(JSON.stringify((await standby.status()).items[0]?.findings)),
      );
      expect(bed.guest.acknowledged.filter(({ host }) => host !== owner)).toEqual([]);
    } catch (error) {
      console.error(await diagnose(bed));
      throw error;
    }
  },
);
