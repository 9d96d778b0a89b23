/** The cache mode of new disks, and a start that overlaps the move of a stopped guest. */
import { writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { type Command, commands } from "./commands.ts";
import { Site, timeoutMs } from "./site.ts";

const named = (name: string) => commands.find((each) => each.name === name) as Command;
const soon = { timeout: 60_000, interval: 200 };
let site: Site;

vi.setConfig({ testTimeout: 3 * timeoutMs });
beforeAll(async () => {
  const subjects = ["g1", "g2", "g3"].map((guest) => ({ guest, command: named("pool-move") }));
  site = await Site.start(subjects, {});
  for (const guest of ["g2", "g3"]) await site.berth(`stop ${guest} --yes`);
}, 3 * timeoutMs);

afterAll(() => site?.[Symbol.asyncDispose]());

async function definitionOf(guest: string): Promise<string> {
  const { host = site.owner } = await site.locate(guest);
  return (await host.libvirtd.run("virsh", "dumpxml", "--inactive", guest)).stdout;
}

/** The cache modes of the guest's writable disks at its next start. */
async function cachesOf(guest: string): Promise<string> {
  const disks = (await definitionOf(guest)).match(/<disk .*?<\/disk>/gs) ?? [];
  return disks.flatMap((disk) => (disk.includes("<readonly") ? [] : (/cache='(\w+)/.exec(disk)?.[1] ?? "-"))).join(" ");
}

const runs = (guest: string) => expect.poll(async () => (await site.locate(guest)).state, soon).toBe("running");

test("attached and cloned disks bypass the cache, and existing ones stay as they are", async () => {
  await site.berth("attach g1 --disk 2M");
  await site.berth("attach g1 --disk 2M --pool p");
  await expect.poll(() => cachesOf("g1"), soon).toBe("- none none");
  await site.berth("clone g2 copy --host h2");
  await runs("copy");
  expect([await cachesOf("copy"), await cachesOf("g2")]).toEqual(["none", "-"]);
});

test("the disk of a new guest bypasses the cache, in a pool and outside", async () => {
  for (const name of ["new", "pool-new"]) {
    await site.berth(named(name).line.replace("$G", name));
    await runs(name);
    expect(await cachesOf(name)).toBe("none");
  }
});

test("a moved disk bypasses the cache, also after the next start", async () => {
  for (const guest of ["g1", "g2"]) await site.berth(`set ${guest} --pool p`);
  expect(await definitionOf("g2")).not.toContain("copy-epoch");
  await site.berth("stop g1 --yes");
  for (const guest of ["g1", "g2"]) await site.berth(`start ${guest}`);
  expect([await cachesOf("g1"), await cachesOf("g2")]).toEqual(["none none none", "none"]);
  expect(site.files().filter((file) => file.includes("probe"))).toEqual([]);
});

test("a guest that has run on its old disk after the switch does not start on the copy", async () => {
  const define = async (xml: string) => {
    writeFileSync(`${site.fleet.folder}/g3.xml`, xml);
    await site.owner.libvirtd.run("virsh", "define", `${site.fleet.folder}/g3.xml`);
  };
  const before = await definitionOf("g3");
  const trace = site.gate.trace("g3", { index: 0, step: "move-disk", moment: "during", count: 1 });
  void site.client(site.signer).run("set g3 --pool p");
  await expect.poll(() => trace.isHeld, soon).toBe(true);
  const switched = await definitionOf("g3");
  const [disk, withOldDisk] = [/<disk .*?<\/disk>/s, (xml: string) => xml.replace(disk, disk.exec(before)?.[0] ?? "")];
  // No gate lies within the switch, so the test takes it back, and repeats it after the start.
  await define(withOldDisk(switched));
  await site.berth("start g3");
  await define(switched);
  await site.berth("stop g3 --yes");

  await site.berth("start g3 --no-wait");
  await expect.poll(() => site.berth("explain g3"), soon).toContain("may lack its last writes");
  expect((await site.locate("g3")).state).toBe("shutoff");

  await site.berth("stop g3 --yes");
  await define(withOldDisk(switched));
  await site.berth("start g3 --no-wait");
  await runs("g3");
});
