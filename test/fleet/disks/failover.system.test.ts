import { readFileSync, statSync } from "node:fs";
import { expect, test } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const share = (path: string) => `<filesystem><source dir='${path}'/><target dir='data'/></filesystem>`;

const { fleet, on, run, runs, sh, write, contentsOf } = diskSite(
  3,
  [
    { name: "db", devices: diskXml("db.raw") },
    { name: "deep", devices: diskXml("deep.raw") },
    { name: "web", devices: diskXml("web.qcow2") },
    { name: "common", devices: share(`${nasPath}/files`) },
    { name: "own", devices: share("/run/files") },
  ],
  "truncate -s 16M db.raw deep.raw; qemu-img create -f qcow2 web.qcow2 4M; mkdir files /run/files",
  // The merge takes four seconds, so that the power cut interrupts it.
  { options: "--write-rate=4M" },
);
const h2 = on("h2");

test("a guest does not move to another host's directory of the same name", async () => {
  await h2.sh("mkdir /run/files");
  await run("cordon h3 --anyway");
  const explanation = async () => await berth(fleet().host("h1"), "move own --to h2 --boot --dry-run");
  await expect
    .poll(async () => JSON.stringify(await explanation()), soon)
    .toContain("is not the one that it last wrote to");
});

const quickly = { ...soon, interval: 20 };
const unfinishedJobs = async () =>
  JSON.parse(await h2.run("get jobs -o json")).items.filter(({ state }: { state: string }) => !state.endsWith("done"));

async function beginMerge(guest: string, byte: number) {
  void berth(fleet().host("h1"), `snapshot delete ${guest} before --yes`);
  await expect.poll(() => readFileSync(`${fleet().storage}/${guest}.raw`).includes(byte), quickly).toBe(true);
}

async function restartLibvirtd() {
  await fleet().host("h1").libvirtd.stopDaemon("SIGKILL");
  await fleet().host("h1").libvirtd.startDaemon();
  await expect.poll(unfinishedJobs, soon).toEqual([]);
}

test("if libvirtd dies while it saves a guest's memory, the guest resumes and the snapshot is gone", async () => {
  void berth(fleet().host("h1"), "snapshot create web lost");
  await expect
    .poll(() => statSync(`${fleet().storage}/web.qcow2`).size, { ...soon, interval: 2 })
    .toBeGreaterThan(300_000);
  await restartLibvirtd();
  await runs("web");
  expect(await sh("virsh domstate web; virsh snapshot-list web --name; qemu-img snapshot -lU web.qcow2")).toBe(
    "running",
  );
});

test("a merge is finished after libvirtd has died", async () => {
  await run("snapshot create db before");
  await write("db", 1, "0 16M");
  await beginMerge("db", 1);
  await restartLibvirtd();
  expect([await sh("echo db*"), await contentsOf("db.raw")]).toEqual(["db.raw", "01"]);
});

test("the next owner finishes a merge that a power cut has interrupted, or has kept from being recorded", async () => {
  for (const guest of ["db", "deep"]) {
    await run(`snapshot create ${guest} before`);
    await write(guest, 2, "0 16M");
  }
  await run("snapshot create deep later");
  await Promise.all([beginMerge("db", 2).then(() => sh("virsh blockjob db vda --bandwidth 1")), beginMerge("deep", 2)]);
  await fleet().host("h1").daemon("agent").kill();
  await expect.poll(() => sh("virsh dumpxml deep"), quickly).not.toContain("deep-vda.before.qcow2");
  await fleet().host("h1").powerCut();
  await expect.poll(unfinishedJobs, { timeout: 150_000, interval: 2_000 }).toEqual([]);
  expect(await h2.sh("echo db* deep*")).toBe("db.raw deep-vda.later.qcow2 deep.raw");
  expect([await h2.contents("db"), await h2.contents("deep")]).toEqual(["02", "02"]);
  expect(await h2.run("snapshot list deep")).toMatch(/^later .* complete$/m);
});

test("only the guest whose share is on shared storage has failed over", async () => {
  await h2.runs("common");
  expect(await h2.sh("virsh list --name")).not.toContain("own");
  expect(await h2.run("explain own")).toContain("the data is on h1");
});

test("a guest that has failed over can be stopped while its former host is still away", async () => {
  await h2.run("stop db");
  for (const host of [h2, on("h3")]) expect(await host.sh("virsh list --name")).not.toContain("db");
});
