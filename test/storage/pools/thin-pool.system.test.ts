import { readFileSync } from "node:fs";
import { join } from "node:path";
import { profiles } from "@berth/claims";
import { expect, it } from "vitest";
import { fleetPolicy } from "../../support/fleet/fleet-policy.ts";
import { enableLvm, loginIscsi } from "../lab/iscsi.ts";
import { Lab } from "../lab/lab.ts";
import { LabFleet } from "../lab/lab-fleet.ts";
import { startLioTarget } from "../lab/lio.ts";
import { commonConfig } from "../scenarios/testbed.ts";
import { diskXml } from "../scenarios/writing-guest.ts";

const edit = (xml: string) =>
  xml
    .replace(/(?<=<domain type=')\w+/, "qemu")
    .replace(/(?<=type='rom'>)[^<]*/, "/run/halt.rom")
    .replace(/<serial .*<\/serial>/, "");
/** Policy puts two guests on each host. */
const guests = ["h1a", "h1b", "h2a", "h2b"].map((name) => ({
  name,
  host: name.slice(0, 2),
  devices: diskXml("block", `<source dev='/dev/guests/${name}'/>`),
  edit,
}));

it("new guests of a shared thin pool start on one host only, and all of that host's do", {
  timeout: 900_000,
}, async () => {
  await using lab = await Lab.start();
  await using fleet = new LabFleet(lab);
  const [h1, h2, nas] = await Promise.all([
    lab.boot("h1"),
    lab.boot("h2"),
    lab.boot("nas"),
    fleet.create(profiles.standard),
  ]);
  const hosts = [h1, h2];
  await Promise.all([
    startLioTarget(nas),
    ...hosts.map((host) => fleet.startLibvirt(host).then(() => enableLvm(host))),
  ]);
  const [lun] = await loginIscsi(h1, nas);
  await h1.run(`vgcreate -q guests ${lun}; lvcreate -qy -T guests/pool -L 32M`);
  for (const { name } of guests) await h1.run(`lvcreate -qy -T guests/pool -V 8M -n ${name}`);
  await loginIscsi(h2, nas);
  await h2.run("until [ -b /dev/guests/h2b ]; do sleep 0.2; done");
  for (const host of hosts) await host.run("head -c 65536 /dev/zero | tr '\\0' '\\364' > /run/halt.rom");

  await Promise.all(hosts.map((host) => fleet.startBerth(host, { policy: fleetPolicy(guests), config: commonConfig })));

  /** Counts each host's guests with this event. Polling the API would slow the agents down in User-mode Linux. */
  const countsOf = (code: string) =>
    hosts.map(({ directory }) => {
      const log = readFileSync(join(directory, "agent.log"), "utf8");
      return guests.filter(({ name }) => log.includes(`"code":"${code}","guest":"${name}"`)).length;
    });
  await expect.poll(() => countsOf("GUEST_RESUMED"), { timeout: 480_000, interval: 1_000 }).toContain(2);
  // Every start that gets as far as the pool warns of it.
  expect(countsOf("DISK_ACCESS").sort()).toEqual([0, 2]);
});
