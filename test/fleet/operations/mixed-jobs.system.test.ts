/** Guest commands while a fleet of release 0.3.0 is upgraded. The guest can run only on h1. */
import { expect, test } from "vitest";
import { installReleasedCheckout, releases } from "../../support/released-checkout.ts";
import { diskSite, diskXml, soon } from "../disks/site.ts";

const checkout = installReleasedCheckout(releases.unpinned);
const guests = [{ name: "db", devices: diskXml("db.raw") }];
const { fleet, on, sh, run, write, contents, runs } = diskSite(3, guests, "truncate -s 4M db.raw", {}, { checkout });

async function revertsWith(berth: (line: string) => Promise<string>, byte: number) {
  await write("db", byte);
  await berth("snapshot create db before");
  await write("db", 9);
  await berth("snapshot revert db before --yes");
  await runs("db");
  await berth("snapshot delete db before --yes");
  expect(await contents("db")).toBe(`0${byte} 00`);
}

async function upgrade(name: string) {
  await fleet().host(name).upgradeAgent();
  await expect.poll(() => fleet().host(name).isReady(["h1", "h2", "h3"]), soon).toBe(true);
}

test("the new command line runs the jobs itself beside an old agent", async () => {
  for (const name of ["h2", "h3"]) await run(`cordon ${name} --anyway`);
  await revertsWith(run, 1);
  await run("clone db copy --host any");
  await runs("copy");
  expect(await contents("copy")).toBe("01 00");
  await run("attach copy --disk 2M");
  await run("delete copy --disks --yes");
  // That release deletes the attached disk only if it has recorded that disk in time.
  expect(await sh("echo copy*")).toBeOneOf(["copy-vdb.qcow2", "copy*"]);
});

test("the only new agent runs a job for a guest on an old host", async () => {
  await upgrade("h2");
  await revertsWith(on("h2").run, 2);
  expect(await on("h2").run("get jobs")).toMatch(/snapshot revert db before +h2 +done/);
});

test("the tasks of an old command line become jobs on a new host", async () => {
  await upgrade("h1");
  await runs("db");
  await revertsWith((line) => on("h3").sh(`${checkout}/packages/cli/bin/berth.js ${line}`), 3);
  expect(await run("get jobs")).toMatch(/revert snapshot before of db +h1 +done/);
});
