/** @module-tag exclusive */
import { expect, it } from "vitest";
import { liveMigration, otherThan, settle } from "../scenarios/scenarios.ts";
import { createGroup, drbdPool } from "./drbd-pool.ts";
import { poolContract } from "./pool-contract.ts";

const soon = { timeout: 240_000, interval: 3_000 };

poolContract(drbdPool(2), ({ bed, berth }) => {
  it("takes no minor of a handwritten resource that is down on the other host", async () => {
    const standby = otherThan(await settle(bed()));
    const volume =
      '[ -e /sys/block/drbd$n ] || echo "volume $n { device minor $n; disk /dev/own$n; meta-disk internal; }"';
    const hosts = "on h1 { address 10.78.0.1:7788; } on h2 { address 10.78.0.2:7788; }";
    await bed().sh(
      standby,
      `cd /etc/drbd.d; echo "resource own { $(for n in {400..699}; do ${volume}; done) ${hosts} }" >own.res`,
    );
    const output = await bed().sh("h1", "berth attach db --disk 4M 2>&1 || true");
    await bed().sh(standby, "rm /etc/drbd.d/own.res");
    expect(output).toContain("ports for DRBD volumes are taken");
  });

  it("changes nothing for a growth until both replicas are in sync", async () => {
    const standby = otherThan(await settle(bed()));
    const name = await bed().sh(standby, "ls /dev/drbd/by-res | grep moved");
    const sizes = () => bed().sh(standby, `cat /etc/drbd.d/${name}.res; blockdev --getsize64 /dev/vg0/${name}`);
    const before = await sizes();
    await bed().sh(standby, `drbdadm pause-sync ${name}; drbdadm invalidate ${name}`);
    await berth("set db --disk hda=16M --timeout 1s || true");
    await expect.poll(() => berth("get jobs"), soon).toMatch(/waiting.*not in sync/);
    expect(await sizes()).toBe(before);
    await bed().sh(standby, `drbdadm resume-sync ${name}`);
    await expect.poll(() => berth("get jobs"), soon).not.toMatch(/waiting|running/);
    expect(await sizes()).toMatch(/16777216$/);
  });

  it("tags its volumes, and keeps those of other fleets and those that are open", async () => {
    const name = "berth-lost-vda-0123abcd";
    const deletion = `pool delete-volume main ${name} --yes --unknown-owner`;
    const tag = "berth-fleet-1=theirs";
    expect(await bed().sh("h2", "lvs -o lv_name,lv_tags vg0")).toMatch(/-moved +berth-fleet-1=\w{32}/);
    await bed().sh("h2", `for each in ${name}{,-meta}; do lvcreate -y -L 4M -n $each --addtag ${tag} vg0; done`);
    expect(await berth(`${deletion} 2>&1 || true`)).toContain("belongs to another fleet");
    await bed().sh(
      "h2",
      `lvchange --deltag ${tag} vg0/${name}; dmsetup create user --table '0 8 linear /dev/vg0/${name}-meta 0'`,
    );
    expect(await berth(`${deletion} 2>&1 || true`)).toContain("the storage has refused");
    await bed().sh("h2", "dmsetup remove --retry user");
    await berth(deletion);
    expect(await bed().sh("h2", "ls /dev/vg0")).not.toContain(name);
  });

  it("fills a replaced disk from the current replicas", async () => {
    const standby = otherThan(await settle(bed()));
    await bed().sh(standby, `drbdadm detach all; vgchange -an vg0; ${createGroup}`);
    expect(await berth("pool repair db")).toContain(`on ${standby} is created anew`);
    await liveMigration(bed());
  });
});
