/** A move to a pool, for disks that policy has added or removed and that the guest's domain does not show yet. */
import { expect, test } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { diskSite, diskXml } from "./site.ts";

const { sh, run, write, contents, runs } = diskSite(
  1,
  [{ name: "db", devices: diskXml("db.raw") }],
  "truncate -s 4M db.raw; mkdir fast slow",
);
const refused = 6;

test("a move is refused before any change if a stopped guest has not started with one of its disks", async () => {
  for (const pool of ["fast", "slow"]) await run(`pool add ${pool} dir:${nasPath}/${pool}`);
  await write("db", 1);
  await run("stop db");
  await run("attach db --disk 2M --pool fast");
  for (const pool of ["slow", "vdb=slow"])
    expect(await run(`set db --pool ${pool}`, refused)).toContain("the disk vdb changes at the next start; start db");
  expect(await sh("ls slow")).not.toContain("db");
});

test("such a disk does not hold up the others if it is in the pool already", async () => {
  expect(await run("set db --pool fast")).toContain("The disk vda moves");
  await run("start db");
  await runs("db");
  expect(await sh("virsh domblklist db")).toMatch(/vda .*\/fast\/.*vdb .*\/fast\//s);
  expect(await contents("db")).toBe("01 00");
});

test("a move is refused if a running guest gets one of its disks only at its next start", async () => {
  await sh("truncate -s 2M late.raw");
  await run("policy pull /run/site");
  const disk = `<disk type='file'><driver type='raw'/><source file='${nasPath}/late.raw'/><target dev='hda'/></disk>`;
  await sh(`cd /run/site; sed -i "s|</devices>|${disk}&|" $(grep -rl '</devices>' .)`);
  await run("policy push /run/site --yes --wait");
  for (const pool of ["slow", "hda=slow"])
    expect(await run(`set db --pool ${pool}`, refused)).toContain("the disk hda changes at the next start; restart db");
  expect(await sh("ls slow")).not.toContain("db");
});

test("a move says that it leaves a disk which was detached from a stopped guest", async () => {
  await run("stop db");
  await run("detach db --disk vdb --yes");
  expect(await run("set db --pool vdb=slow")).toContain("The disk vdb does not move");
  expect(await sh("ls slow")).not.toContain("db");
});
