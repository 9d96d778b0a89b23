// @module-tag exclusive
import { agentClient } from "@berth/agent/api/client";
import { RequestCounter } from "@berth/drivers/libvirt/request-counter";
import { expect, onTestFinished } from "vitest";
import { ceph } from "./scenarios/native-storages.ts";
import { nextWrite, settle, until } from "./scenarios/scenarios.ts";
import { describeFailover } from "./scenarios/suite.ts";
import { storageFailoverAfter } from "./scenarios/testbed.ts";

describeFailover(ceph, {
  async "writes again soon after its QEMU has crashed"(bed) {
    await bed.fleet?.host(await settle(bed)).signalGuest("db", "KILL");
    const killedMs = performance.now();
    const { atMs } = await nextWrite(bed, undefined, killedMs + 300);
    console.log(`first write ${((atMs - killedMs) / 1_000).toFixed(1)} s after the crash`);
    // Ceph alone would free the lock after 25 to 30 s.
    expect(atMs - killedMs).toBeLessThan(15_000);
    await settle(bed);
  },
  async "has its completed requests counted"(bed) {
    const { libvirtd } = bed.fleet?.host(await settle(bed)) ?? expect.fail();
    const guest = { name: "db", uuid: (await libvirtd.virsh("domuuid db")).trim() };
    const counter = new RequestCounter(libvirtd.qemuUri());
    onTestFinished(() => counter.close());
    const [before = Number.NaN, unknown] = await Promise.all(
      ["hda", "hdx", "", "", "", ""].map((target) => counter.completed(guest, [target])),
    );
    expect(unknown).toBeUndefined();
    await expect.poll(() => counter.completed(guest, ["hda"])).toBeGreaterThan(before);
  },
  async "stays on a host that loses only the monitor"(bed) {
    const owner = await settle(bed);
    await bed.fleet?.cut([3_300, 6_789].map((port) => ({ from: owner, to: "h4", port })));
    const client = agentClient({ socketPath: bed.socketOf(owner) });
    await until("the probe fails", async () =>
      (await client.list("hosts")).items.some(({ stores }) => stores?.[0]?.state === "hangs"),
    );
    await nextWrite(bed, owner, performance.now() + (storageFailoverAfter + 20) * 1_000);
    expect((await client.list("guests")).items.filter(({ condition }) => condition)).toEqual([]);
    await bed.heal();
    expect(await settle(bed)).toBe(owner);
  },
});
