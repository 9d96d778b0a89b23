import { hash } from "node:crypto";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { createVolumeGroup, enableLvm, loginIscsi, startIscsiTarget } from "./lab/iscsi.ts";
import { Lab } from "./lab/lab.ts";
import type { Machine } from "./lab/machine.ts";
import { call, failure, send, startLvmHost } from "./lvm-calls.ts";

describe("LVM on iSCSI", { timeout: 200_000 }, () => {
  let [lab, h1, h2] = [] as unknown as [Lab, Machine, Machine];
  const [db, web, log] = ["/dev/my-vg/db-1", "/dev/my-vg/web", "/dev/my-vg/log"];
  const isActive = async (host: Machine, path: string) => (await host.attempt(`test -b ${path}`)).status === 0;
  const create = (options: string) => h1.run(`lvcreate -qy --activate n --zero n ${options}`);

  beforeAll(async () => {
    lab = await Lab.start();
    let nas: Machine;
    [nas, h1, h2] = await Promise.all([lab.boot("nas", { disksMiB: [256] }), lab.boot("h1"), lab.boot("h2")]);
    await Promise.all([startIscsiTarget(nas), enableLvm(h1), enableLvm(h2), startLvmHost(h1), startLvmHost(h2)]);
    const [luns] = await Promise.all([loginIscsi(h1, nas), loginIscsi(h2, nas)]);
    await createVolumeGroup(h1, "my-vg", luns, ["db-1", "web", "log"]);
    await Promise.all([h1, h2].map((host) => createVolumeGroup(host, "own", ["/dev/ubda"], ["disk"])));
  }, 300_000);
  afterAll(() => lab?.[Symbol.asyncDispose]());

  it("gives an inactive volume the identity that it has when active", async () => {
    const inactive = await call(h2, "inspect", db);
    expect(await call(h1, "acquire", db)).toBeNull();
    const uuid = await h1.run("dmsetup info -c --noheadings -o uuid my--vg-db--1");
    const identity = hash("sha256", `device ${uuid}`, "base64url").slice(0, 22);
    expect(inactive).toEqual({ is: "present", identity, ids: [identity], backend: "lvm", store: "volume group my-vg" });
    expect(await call(h1, "inspect", db)).toEqual(inactive);
    expect(await call(h2, "inspect", "/dev/mapper/my--vg-db--1")).toEqual(inactive);
    expect(await isActive(h2, db)).toBe(false);
  });

  it("reports why a volume is missing, and distinguishes volumes with the same name", async () => {
    const { results } = await send(h2, { call: "inspect", paths: ["/dev/other/db", "/dev/my-vg/gone"] });
    expect(results).toMatchObject([
      { is: "missing", why: expect.stringContaining("no volume group other"), backend: "unknown" },
      { is: "missing", why: "volume group my-vg has no volume gone" },
    ]);
    const [one, other] = await Promise.all([h1, h2].map((host) => call(host, "inspect", "/dev/own/disk")));
    expect(one).toMatchObject({ is: "present", backend: "local-device" });
    expect(other).not.toMatchObject({ identity: (one as { identity: string }).identity });
  });

  it("activates several volumes with one command despite activation skip, and deactivates only shared ones", async () => {
    await h1.run("lvchange --setactivationskip y my-vg/web");
    const { results, commands } = await send(h2, { call: "acquire", paths: [web, log] });
    expect([results, commands.length]).toEqual([[null, null], 1]);
    await call(h2, "acquire", "/dev/own/disk");
    const active = () => Promise.all([web, log, "/dev/own/disk"].map((path) => isActive(h2, path)));
    expect(await active()).toEqual([true, true, true]);
    for (const _ of [1, 2])
      expect((await send(h2, { call: "release", paths: [web, log, "/dev/own/disk"] })).results).toEqual([
        null,
        null,
        null,
      ]);
    expect(await active()).toEqual([false, false, true]);
  });

  it("refreshes a mapping that another host has resized", async () => {
    await h2.run(`lvchange -ay ${log}`);
    await h1.run(`lvextend -L 32M ${log}`);
    expect(await call(h2, "acquire", log)).toBeNull();
    expect(await h2.run(`blockdev --getsize64 ${log}`)).toBe(String(32 << 20));
  });

  it("reports an LVM error only for the affected volume", async () => {
    await create("-n brief -L 4M my-vg");
    await call(h2, "inspect", "/dev/my-vg/brief");
    await h1.run("lvremove -y my-vg/brief");
    const { results } = await send(h2, { call: "acquire", paths: ["/dev/my-vg/brief", web] });
    expect(results).toEqual([failure(/lvchange failed.*Failed to find logical volume "my-vg\/brief"/), null]);
  });

  it("does not let two hosts share a snapshot or a thin pool", async () => {
    await h1.run(` lvcreate -qy -s -n backup -L 4M ${db}`);
    expect(await call(h2, "acquire", db, { purpose: "migration" })).toEqual(failure(/type snapshot.*two hosts/));
    expect(await call(h1, "advise", db)).toContainEqual(expect.stringMatching(/type snapshot.*cannot migrate/));
    await h1.run(`lvcreate -qy  -T my-vg/pool -L 8M -V 8M -n thin`);
    expect(await call(h2, "acquire", "/dev/my-vg/thin")).toEqual(failure(/type thin.*its pool/));
    expect([await isActive(h2, db), await isActive(h2, "/dev/my-vg/thin")]).toEqual([false, false]);
    // The thin volume stays active on h1, where the operator activated it.
    expect((await send(h1, { call: "release", paths: ["/dev/my-vg/thin"] })).commands).toEqual([]);
  });

  it("knows the pool of a thin volume, and whether this host has its metadata in memory", async () => {
    expect(await call(h1, "metadata", "/dev/my-vg/thin")).toEqual({ unit: "my-vg/pool", isLoaded: true });
    expect(await call(h2, "metadata", "/dev/my-vg/thin")).toEqual({ unit: "my-vg/pool", isLoaded: false });
  });

  it("checks the current layout of a volume that is already active", async () => {
    await h1.run(`lvchange -ay ${log}; lvcreate -qy -s -n nightly -L 4M ${log}`);
    expect(await isActive(h2, log)).toBe(true);
    expect(await call(h2, "acquire", log, { purpose: "migration" })).toEqual(failure(/type snapshot.*two hosts/));
    await h1.run("lvremove -y my-vg/nightly");
  });

  it("activates a volume with a snapshot on a host that has never used one", async () => {
    expect([await call(h1, "release", db), await call(h2, "acquire", db)]).toEqual([null, null]);
    expect([await isActive(h2, db), await call(h2, "release", db)]).toEqual([true, null]);
  });

  it("warns about autoactivation and a system ID", async () => {
    expect(await call(h2, "advise", log)).toEqual([expect.stringContaining("vgchange --setautoactivation n my-vg")]);
    await h1.run("vgchange --setautoactivation n my-vg");
    await expect.poll(() => call(h2, "advise", log), { timeout: 30_000, interval: 2_000 }).toEqual([]);
    await create("-n other -L 4M my-vg");
    await h1.run(`echo 'global { system_id_source = "uname" }' >>/etc/lvm/lvm.conf; vgchange -y --systemid h1 my-vg`);
    expect(await call(h2, "inspect", "/dev/my-vg/other")).toMatchObject({ why: expect.stringContaining("system ID") });
    expect(await call(h1, "advise", log)).toEqual([expect.stringContaining("has the system ID h1")]);
    await h1.run("vgchange -y --systemid '' my-vg");
  });

  it("sees no group inside a guest's disk, whatever the host's own filter accepts", async () => {
    const configure = (filter: string) => h1.writeFile("/etc/lvm/lvmlocal.conf", `devices { scan_lvs = 1 ${filter} }`);
    const [inner, given] = ["/dev/inner/data", { guestDisks: ["/dev/own/disk"] }];
    await configure("");
    await h1.run("lvchange -ay own/disk; vgcreate --setautoactivation n inner /dev/own/disk");
    await create("-n data -L 4M inner");
    await create("-n idle -L 4M own");
    expect(await call(h1, "inspect", inner)).toMatchObject({ is: "present" });
    expect(await call(h1, "acquire", inner, given)).toEqual(failure(/inside a guest's disk/));
    for (const [filter, is] of [
      ["", "present"],
      ['filter = ["a|^/dev/|", "r|.*|"]', "present"],
      ['filter = "r|ubda|"', "missing"],
    ] as const) {
      await configure(filter);
      expect(await call(h1, "inspect", inner, given), filter).toMatchObject({ is: "missing" });
      expect(await call(h1, "inspect", "/dev/own/idle", given), filter).toMatchObject({ is });
    }
    await h1.run("rm /etc/lvm/lvmlocal.conf");
  });

  it("reports a volume as unknown while its disk hangs, and still activates others", async () => {
    await h2.run("lvchange -an own/disk");
    await send(h2, { call: "inspect", paths: ["/dev/own/disk", "/dev/my-vg/other"] });
    expect(await call(h2, "probe", "/dev/my-vg/other")).toEqual({ is: "responds" });
    await lab.cut("h2", "nas");
    expect(await call(h2, "probe", "/dev/my-vg/other")).toMatchObject({ is: "hangs" });
    expect(await call(h2, "inspect", "/dev/my-vg/other")).toMatchObject({ is: "unknown", backend: "lvm" });
    expect(await call(h2, "acquire", "/dev/my-vg/other")).toEqual(failure(/does not respond/));
    expect(await call(h2, "acquire", "/dev/own/disk")).toBeNull();
    expect(await isActive(h2, "/dev/own/disk")).toBe(true);
    await lab.heal();
    await expect.poll(() => call(h2, "acquire", "/dev/my-vg/other"), { timeout: 100_000, interval: 2_000 }).toBeNull();
  });
});
