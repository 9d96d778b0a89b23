/** Each test replaces the fleet's machine. Only the shared storage survives. */
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";
import { diskSite, diskXml, soon } from "../disks/site.ts";

const { fleet, run, runs, sh, write, contents } = diskSite(
  1,
  [{ name: "db", devices: diskXml("db.qcow2") }, { name: "web", devices: diskXml("web.qcow2") }, { name: "idle" }],
  "for guest in db web; do qemu-img create -f qcow2 $guest.qcow2 4M; done",
);

async function rebuildFrom(backup: string): Promise<void> {
  const h1 = fleet().host("h1");
  await h1.powerCut();
  for (const path of ["/var/lib/berth", "/etc/berth/config.yaml", "/etc/berth/policy"])
    rmSync(h1.disk(path), { recursive: true });
  await h1.powerOn();
  await sh("for guest in $(virsh list --all --name); do virsh undefine $guest --snapshots-metadata; done");
  await run(`fleet restore ${nasPath}/${backup}`);
  await fleet().startBerth();
  await expect.poll(() => run("reset-quorum --operator tester --reason restored --confirm e2e"), soon).toBeDefined();
}

const running = () => sh("virsh list --name | sort | xargs");
const status = () => berth(fleet().host("h1"), "status").then(({ stdout }) => stdout.replace(/\s+/g, " "));

test("a rebuilt fleet keeps a guest's data and a stop, and starts no guest below a later overlay", {
  tags: "fuse",
}, async () => {
  await run("stop idle --yes");
  await run(`fleet backup ${nasPath}/backup`);
  await write("db", 1);
  await sh("virsh snapshot-create-as web later --disk-only");
  await write("web", 2);
  await rebuildFrom("backup");

  await runs("db");
  expect(await contents("db")).toBe("01 00");
  const { guests } = (await fleet().host("h1").snapshot()).claims;
  expect(guests.find(({ guest }) => guest === "db")?.claim?.epoch).toBeGreaterThan(100_000);
  await expect.poll(status, soon).toContain("berth accept-data web --overlay");
  expect(await running()).toBe("db");
  await run("accept-data web --overlay --operator tester --yes");
  await runs("web");
  expect(await contents("web")).toBe("02 00");
});

test("after a rebuild from a backup without records, guests wait for the command that status names", {
  tags: "fuse",
}, async () => {
  await sh(`umask 077; sed 's/,"saved-guests.json":"[^"]*"//' backup > older`);
  await rebuildFrom("older");
  await expect.poll(status, soon).toMatch(/without a record.*berth accept-data db/);
  await run("accept-data db --operator tester --yes");
  await runs("db");
  expect(await contents("db")).toBe("01 00");
  expect(await running()).toBe("db");
});
