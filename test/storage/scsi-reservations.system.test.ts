import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { createVolumeGroup, enableLvm, loginIscsi, startIscsiTarget, startMultipath } from "./lab/iscsi.ts";
import { Lab } from "./lab/lab.ts";
import { startLioTarget } from "./lab/lio.ts";
import type { Machine } from "./lab/machine.ts";
import { call, failure, send, startLvmHost } from "./lvm-calls.ts";

const db = "/dev/vg/db";
const writeCommand = (text: string, path = db) =>
  `printf ${text} | dd of=${path} bs=4k conv=sync oflag=direct status=none`;
const write = async (host: Machine, text: string, path = db) =>
  (await host.attempt(writeCommand(text, path))).status === 0;
const read = (host: Machine) => host.run(`dd if=${db} bs=4k count=1 iflag=direct status=none | tr -d '\\0'`);

/** Opens two iSCSI sessions under one multipath device. */
async function loginTwice(host: Machine, nas: Machine): Promise<string[]> {
  await loginIscsi(host, nas);
  await host.run(`
    iscsiadm -m session -r 1 -o new
    until [ -b /dev/sdb ]; do sleep 0.2; done
    udevadm settle`);
  return [await startMultipath(host, "/dev/sda")];
}

describe.each([
  { target: "LIO with two paths", start: startLioTarget, login: loginTwice, paths: ["/dev/sda", "/dev/sdb"] },
  { target: "tgt, which lacks preempt-and-abort", start: startIscsiTarget, login: loginIscsi, paths: ["/dev/sda"] },
])("SCSI reservations on $target", { timeout: 200_000 }, ({ start, login, paths }) => {
  let [lab, h1, h2] = [] as unknown as [Lab, Machine, Machine];
  const takeover = (host: string, inc: number) => ({ inc: 1, formerOwners: [{ host, inc }] });
  /** Writes through each path separately, near the end of the disk where no volume is. */
  const writablePaths = async (host: Machine) => {
    const script = (path: string) =>
      `sg_turs ${path} || true; dd if=/dev/zero of=${path} bs=4k seek=30000 count=1 oflag=direct`;
    const results = await Promise.all(paths.map((path) => host.attempt(script(path))));
    return paths.filter((_, index) => results[index]?.status === 0);
  };

  beforeAll(async () => {
    lab = await Lab.start();
    let nas: Machine;
    [nas, h1, h2] = await Promise.all([lab.boot("nas"), lab.boot("h1"), lab.boot("h2")]);
    await Promise.all([start(nas), enableLvm(h1), enableLvm(h2), startLvmHost(h1), startLvmHost(h2)]);
    const [luns] = await Promise.all([login(h1, nas), login(h2, nas)]);
    await createVolumeGroup(h1, "vg", luns, ["db"]);
  }, 300_000);
  afterAll(() => lab?.[Symbol.asyncDispose]());

  it("lock out no host before a failover, or without the claim", async () => {
    expect(await call(h1, "acquire", db, { inc: 1 })).toBeNull();
    expect(await writablePaths(h2)).toEqual(paths);
    expect(await call(h2, "acquire", db, { ...takeover("h1", 1), hasClaim: false })).toEqual(failure(/no claim/));
    expect(await write(h1, "first")).toBe(true);
  });

  it("reject the former owner's late write", async () => {
    await lab.cut("h1", "nas");
    await h1.run(`(set +e; ${writeCommand("late")}; echo $? >/run/late) &`);
    const node = await h1.run(`echo /dev/dm-$(dmsetup info -c --noheadings -o minor vg-db)`);
    await h1.run(`until grep -qv ' 0$' /sys/class/block/${node.slice(5)}/inflight; do sleep 0.1; done`);
    expect(await call(h2, "acquire", db, takeover("h1", 1))).toBeNull();
    expect(await write(h2, "new")).toBe(true);
    await lab.heal();
    expect(await h1.run("until [ -s /run/late ]; do sleep 0.2; done; cat /run/late")).toBe("1");
    expect(await read(h2)).toBe("new");
    expect([await writablePaths(h1), await writablePaths(h2)]).toEqual([[], paths]);
  });

  it("readmit the former owner only after its cached writes were rejected", async () => {
    const node = await h1.run(`echo /dev/dm-$(dmsetup info -c --noheadings -o minor vg-db)`);
    // Keep the device open, so that dd's close does not flush the cached write.
    await h1.run(`exec 3<${db}; sleep 600 <&3 & printf cached | dd of=${db} bs=4k conv=sync status=none`);
    expect(await call(h1, "maintain", db, { inc: 2, idle: [node] })).toBeNull();
    expect(await writablePaths(h1)).toEqual(paths);
    await h1.run("sync");
    expect(await read(h2)).toBe("new");
    expect((await send(h1, { call: "maintain", paths: [db], inc: 2 })).commands.join()).not.toContain("--out");
  });

  it("do not preempt a host that has rejoined, and are handed over on the next failover", async () => {
    expect(await call(h2, "acquire", db, takeover("h1", 1))).toBeNull();
    expect(await writablePaths(h1)).toEqual(paths);
    expect(await call(h1, "acquire", db, { ...takeover("h2", 1), inc: 2 })).toBeNull();
    expect([await writablePaths(h1), await writablePaths(h2)]).toEqual([paths, []]);
  });

  if (paths.length > 1)
    it("register a path that replaces another, whose key is still there", async () => {
      await call(h1, "maintain", db, { inc: 2 });
      await h1.run(`
        iscsiadm -m session -r 2 --logout
        while multipathd show paths | grep -q sdb; do sleep 0.2; done
        iscsiadm -m iface -I new -o new
        iscsiadm -m iface -I new -o update -n iface.initiatorname -v iqn.2026-01.test:h1-new
        iscsiadm -m discovery -t sendtargets -p nas -I new -o new --login
        until ls /sys/block/sdb/holders/dm-*; do sleep 0.2; done`);
      expect(await writablePaths(h1)).toEqual(["/dev/sda"]);
      expect(await call(h1, "maintain", db, { inc: 2 })).toBeNull();
      expect(await writablePaths(h1)).toEqual(paths);
    });

  it("fail the start if another program holds a reservation", async () => {
    const persist = "sg_turs /dev/sda || true; sg_persist -n -o -d /dev/sda";
    await h1.run(
      `${persist} --register-ignore -S 7; ${persist} --clear -K 7; ${persist} --register-ignore -S 7; ${persist} --reserve -K 7 -T 1`,
    );
    expect(await call(h2, "acquire", db, takeover("h1", 2))).toEqual(
      failure(/another program's reservation \(Write Exclusive\)/),
    );
  });
});
