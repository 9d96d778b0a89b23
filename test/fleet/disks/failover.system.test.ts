import { readFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const share = (path: string) => `<filesystem><source dir='${path}'/><target dir='data'/></filesystem>`;

const { fleet, on, run, write } = diskSite(
  3,
  [
    { name: "db", devices: diskXml("db.raw") },
    { name: "common", devices: share(`${nasPath}/files`) },
    { name: "own", devices: share("/run/files") },
  ],
  "truncate -s 16M db.raw; mkdir files /run/files",
  // The merge takes four seconds, so that the power cut interrupts it.
  { writeRate: "4M" },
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

test("after a power cut during a merge, the snapshot is refused and the guest keeps its data", async () => {
  await run("snapshot create db before");
  await write("db", 2, "0 16M");
  void berth(fleet().host("h1"), "snapshot delete db before --yes");
  await expect.poll(() => readFileSync(`${fleet().storage}/db.raw`).includes(2), { ...soon, interval: 20 }).toBe(true);
  await fleet().host("h1").powerCut();
  await h2.runs("db");
  expect(await h2.run("snapshot list db")).toMatch(/^before .* partly-merged$/m);
  await h2.run("snapshot revert db before --yes", 6);
  expect(await h2.contents("db")).toBe("02");
});

test("only the guest whose share is on shared storage has failed over", async () => {
  await h2.runs("common");
  expect(await h2.sh("virsh list --name")).not.toContain("own");
  expect(await h2.run("explain own")).toContain("the data is on h1");
});

test("once every host responds again, repeating the deletion completes the merge", async () => {
  await fleet().host("h1").boot();
  await vi.waitFor(() => h2.run("snapshot delete db before --yes"), soon);
  expect(await h2.contentsOf("db.raw")).toBe("02");
});
