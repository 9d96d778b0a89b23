// @module-tag exclusive
import { agentClient } from "@berth/agent/api/client";
import type { StatusItem } from "@berth/agent/status/items/status-items";
import { expect } from "vitest";
import { drbd, machineOf } from "./scenarios/drbd-storage.ts";
import { readSectors } from "./scenarios/lab-testbed.ts";
import { berth, checkData, nextWrite, otherThan, settle, until } from "./scenarios/scenarios.ts";
import { describeFailover } from "./scenarios/suite.ts";
import type { Testbed } from "./scenarios/testbed.ts";
import { dataFaults, guestName, type Host, hostNames } from "./scenarios/writing-guest.ts";

describeFailover(drbd, {
  "keeps the guest off if its host dies after replication was cut, and starts it when that host returns":
    cutLinkThenPowerCut,
  "loses no write through faults during a resync": faultsDuringResync,
  "drains by live migration, and disallows two primaries afterward": drain,
  "doctor reports an unsafe setting, but none of those that the manual recommends": doctor,
});

async function statusOn(bed: Testbed, host: Host): Promise<StatusItem> {
  const [status] = (await agentClient({ socketPath: bed.socketOf(host) }).status()).items;
  if (status === undefined) throw new Error(`${host} has no status`);
  return status;
}

function replicationIs(bed: Testbed, host: Host, state: string) {
  return until(`${host} reports the replicas as ${state}`, async () => {
    const status = await statusOn(bed, host);
    return status.replication?.[0]?.state === state && status;
  });
}

/** Cuts the replication link, and resolves once the guest has written with only one replica. */
async function cutLink(bed: Testbed, owner: Host): Promise<void> {
  await bed.cutStorage(owner);
  await replicationIs(bed, owner, "degraded");
  await checkData(bed, owner);
}

async function staysOffUntilReturn(bed: Testbed, owner: Host): Promise<void> {
  const standby = otherThan(owner);
  const cutMs = await bed.powerCut(owner);
  await bed.heal();
  const failoverDueMs = cutMs + 3 * bed.profile.fenceMs;
  await until("a failover is overdue, and status says where the data is", async () => {
    const { findings } = await statusOn(bed, standby);
    return performance.now() > failoverDueMs && JSON.stringify(findings).includes(`the data is on ${owner}`);
  });
  expect(await machineOf(bed, standby).run("drbdadm role db")).toMatch(/^Secondary/);
  expect(bed.guest.acknowledged.filter(({ host, atMs }) => host === standby && atMs > cutMs)).toEqual([]);
  await bed.powerOn(owner);
  await nextWrite(bed);
}

/** Waits for a steady state, and checks that the standby's backing disk also has every acknowledged write. */
async function settleRedundant(bed: Testbed): Promise<void> {
  const standby = otherThan(await settle(bed));
  const acknowledged = [...bed.guest.acknowledged];
  expect(dataFaults(acknowledged, await readSectors(machineOf(bed, standby), "/dev/ubda", "iflag=direct"))).toEqual([]);
  const { findings = [] } = await replicationIs(bed, standby, "in-sync");
  expect(findings.map(({ code }) => code)).not.toContain("ONE_REPLICA");
}

async function cutLinkThenPowerCut(bed: Testbed): Promise<void> {
  const owner = await settle(bed);
  const standby = otherThan(owner);
  await cutLink(bed, owner);
  const { findings = [] } = await replicationIs(bed, standby, "degraded");
  expect(findings.map(({ code }) => code)).toContain("ONE_REPLICA");
  await expect(berth(bed, owner, "move", guestName, "--to", standby, "--yes")).rejects.toThrow(/replica/);
  await staysOffUntilReturn(bed, owner);
  await settleRedundant(bed);
}

async function faultsDuringResync(bed: Testbed): Promise<void> {
  const owner = await settle(bed);
  const standby = machineOf(bed, otherThan(owner));
  await standby.run("drbdadm disk-options --c-plan-ahead=0 --resync-rate=250k db");
  await cutLink(bed, owner);
  await machineOf(bed, owner).run("dd if=/dev/zero of=/dev/drbd0 bs=1M seek=32 count=64 oflag=direct");
  await bed.heal();
  const { replication } = await replicationIs(bed, otherThan(owner), "resyncing");
  expect(replication?.[0]?.resync_percent).toBeLessThan(90);

  await cutLink(bed, owner);
  await bed.heal();
  await replicationIs(bed, owner, "resyncing");
  await staysOffUntilReturn(bed, owner);
  await standby.run("drbdadm adjust db");
  await settleRedundant(bed);
}

async function drain(bed: Testbed): Promise<void> {
  const owner = await settle(bed);
  const firstWriteOfBoot = async (host: Host) => (await bed.readDisk(host)).readUInt32LE(8);
  const before = await firstWriteOfBoot(owner);
  // The host's pinned guest has nowhere to go, and is off until the drain ends.
  await berth(bed, owner, "drain", "--anyway", "--yes");
  await nextWrite(bed, otherThan(owner));
  await berth(bed, owner, "undrain");
  await settleRedundant(bed);
  expect(await firstWriteOfBoot(otherThan(owner))).toBe(before);
  for (const host of hostNames)
    await until(
      `${host} forbids two primaries`,
      async () => !/two-prim/.test(await machineOf(bed, host).run("drbdsetup show db")),
    );
}

async function doctor(bed: Testbed): Promise<void> {
  const standby = machineOf(bed, otherThan(await settle(bed)));
  await standby.run("drbdadm disk-options --disk-flushes=no db");
  const { stdout } = await standby.attempt("berth doctor");
  await standby.run("drbdadm adjust db");
  expect(stdout.match(/DRBD resource db[:,].*/g)).toEqual([expect.stringContaining("disk-flushes no")]);
}
