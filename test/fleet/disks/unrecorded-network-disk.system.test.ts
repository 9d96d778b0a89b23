/** A guest on a network disk has no directory for a barrier. The tests build on each other. */
import { expect, test, vi } from "vitest";
import { addressOf, nasPath } from "../../support/fleet/fleet-host.ts";
import { diskSite, soon } from "./site.ts";

const names = ["recorded", "snapped", "plain"];
const disk = (name: string, port: number) =>
  `<disk type='network'><driver type='raw'/><source protocol='nbd' name='${name}'><host name='${addressOf(1)}' port='${port}'/></source><target dev='vda'/></disk>`;
const { fleet, sh, pidOf } = diskSite(
  3,
  names.map((name, index) => ({ name, devices: disk(name, 10_809 + index) })),
  names
    .map(
      (name, index) => `truncate -s 4M ${name}; qemu-nbd -f raw -t -e 4 --fork -x ${name} -p ${10_809 + index} ${name}`,
    )
    .join("; "),
);
const snapshot = (guest: string) =>
  sh(`virsh snapshot-create-as ${guest} --disk-only --no-metadata --diskspec vda,file=${nasPath}/${guest}.top`);
const running = () => sh("virsh list --state-running --name | sort | xargs");

test("without an agent, only the guest whose switch is unrecorded pauses, and the next agent resumes it", async () => {
  const pids = await Promise.all(names.map(pidOf));
  await snapshot("recorded");
  await vi.waitFor(async () => expect(await sh("ls")).toContain("recorded.top"), soon);
  const watches = () => sh("cat /run/berth/switch-watches/*");
  await vi.waitFor(async () => expect(await watches()).not.toMatch(/"place":"recorded"/), soon);
  expect(await watches()).toMatch(/"place":"snapped"/);
  fleet().host("h1").daemon("agent").signal("SIGKILL");
  await snapshot("snapped");
  await vi.waitFor(async () => expect(await running()).toBe("plain recorded"), soon);
  await sh("virsh resume snapped");
  await vi.waitFor(async () => expect(await running()).toBe("plain recorded"), soon);
  await fleet().host("h1").start("agent");
  await vi.waitFor(async () => expect(await running()).toBe("plain recorded snapped"), soon);
  expect(await Promise.all(names.map(pidOf))).toEqual(pids);
  expect(await watches()).toContain("snapped.top");
});
