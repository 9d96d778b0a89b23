import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { directorySetUp, startCephServer } from "../scenarios/native-storages.ts";
import { startNativeTestbed } from "../scenarios/native-testbed.ts";
import { poolContract } from "./pool-contract.ts";

let ceph: Awaited<ReturnType<typeof startCephServer>>;
const access = () => `--monitors ${ceph.server.address} --key-file ${ceph.directory}/libvirt.key`;

poolContract(
  {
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
  },
  ({ bed, berth }) => {
    const rbd = (line: string) => bed().sh("h1", `rbd --conf ${ceph.directory}/ceph.conf ${line}`);
    const name = "berth-lost-vda-0123abcd";
    const deletion = `pool delete-volume main ${name} --yes`;

    it("is refused with a key that may only read, and the check leaves nothing behind", async () => {
      const caps = "mon 'profile rbd' osd 'profile rbd-read-only pool=rbd'";
      await ceph.cluster.run(`ceph auth get-or-create client.reader ${caps} >reader.key`);
      const source = `rbd:rbd --monitors ${ceph.server.address} --key-file ${ceph.directory}/reader.key`;
      expect(await berth(`pool add second ${source} 2>&1 || true`)).toContain("client.reader may not write to rbd");
      expect(await ceph.cluster.run("rados --pool rbd ls; rbd ls")).not.toContain("probe");
    });

    it("marks its images, and keeps those of other fleets and those that are open", async () => {
      expect(await rbd(`image-meta get ${await rbd("ls | grep moved")} berth.owner`)).toMatch(/"fleet":"\w{32}"/);
      await rbd(`create --size 1M ${name}`);
      expect(await berth(`${deletion} 2>&1 || true`)).toContain("add --unknown-owner");
      await rbd(`image-meta set ${name} berth.owner '{"version":1,"fleet":"theirs"}'`);
      expect(await berth(`${deletion} --unknown-owner 2>&1 || true`)).toContain("belongs to another fleet");
      await rbd(`image-meta remove ${name} berth.owner`);
      const image = `rbd:rbd/${name}:conf=${ceph.directory}/ceph.conf`;
      await bed().sh(
        "h1",
        `qemu-nbd --fork --pid-file /run/user.pid -k /run/user.sock -f raw ${image} >/dev/null 2>&1`,
      );
      expect(await berth(`${deletion} --unknown-owner 2>&1 || true`)).toContain("the storage has refused");
      expect(await berth("get jobs")).toMatch(/delete-volume.* failed/);
      await bed().sh("h1", "kill $(cat /run/user.pid)");
      await expect.poll(() => rbd(`status ${name}`), { timeout: 60_000 }).toContain("Watchers: none");
      await berth(`${deletion} --unknown-owner`);
      expect(await rbd("ls")).not.toContain(name);
    });
  },
);
