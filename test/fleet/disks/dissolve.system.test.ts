import { seedDisk, writeXml } from "@berth/domain-xml";
import { expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const variables = "/var/lib/libvirt/qemu/nvram/archive_VARS.fd";
const withVariables = (xml: string) =>
  xml.replace(
    /type='rom'>(.*)<\/loader><\/os>/,
    `type='pflash'>$1</loader><nvram template='${nasPath}/blank.fd'>${variables}</nvram></os><features><acpi/></features>`,
  );

const { fleet, on } = diskSite(
  2,
  [
    { name: "archive", devices: diskXml("archive.qcow2"), edit: withVariables },
    { name: "cloud", devices: diskXml("cloud.qcow2") + writeXml(seedDisk("cloud")) },
  ],
  "for name in archive cloud; do qemu-img create -f qcow2 $name.qcow2 4M; done; truncate -s 64K blank.fd",
);
const [h1, h2] = [on("h1"), on("h2")];
let leaving = "";

test("the last host defines a guest that was stopped on a removed host, with its variables and snapshots", async () => {
  await vi.waitFor(() => h1.run("move archive --to h2 --boot --dry-run"), soon);
  await h1.run("move archive --to h2 --boot --yes --timeout 60s");
  await h2.runs("archive");
  await h1.run("snapshot create archive kept");
  await h2.write("archive", 1);
  await h2.sh(`printf boot | dd of=${variables} conv=notrunc`);
  await h1.run("stop archive");
  await h1.run("attach archive --disk 4M");
  await h1.write("cloud", 2);
  await h1.run("snapshot create cloud early");
  await h1.run("clone cloud template --down");
  await h1.run("clone cloud unplugged --down");
  await h1.sh("rm unplugged.qcow2");
  await h1.run("fleet leave --prepare", 6);
  for (const line of ["drain h2 --wait", "fleet role h2 member", "fleet remove h2"])
    await vi.waitFor(() => h1.run(line), soon);
  await vi.waitFor(() => h2.sh("! grep -q '\"h2\"' /var/lib/berth/members.json"), soon);
  await fleet().host("h2").runningDaemon("agent")?.kill();
  expect(await h2.run("fleet leave")).toContain("undefined here: archive");
  leaving = await h1.run("fleet leave --operator ops");
  expect(leaving).toContain("archive is now defined here");
  await h1.sh("virsh start archive");
  expect(await h1.sh(`head -c 4 ${variables}; virsh snapshot-list archive --name`)).toBe("bootkept");
  expect(await h1.contents("archive")).toBe("01 00");
  expect(await h1.sh("virsh domblklist archive")).toContain("archive-vdb.qcow2");
});

test("leaving prints the autostart commands of the running guests, and names what a guest lacks", () => {
  expect(leaving.match(/^ +virsh autostart .*/gm)).toEqual(["  virsh autostart cloud"]);
  expect(leaving.match(/^warning: .*/gm)).toEqual([expect.stringMatching(/start unplugged: .*unplugged.qcow2/)]);
});

test("libvirt alone starts a guest with a seed, its snapshot, its saved memory and a guest that has never run", async () => {
  // This is what a purge and a reboot leave.
  const forget = "rm -rf /var/lib/berth/* /run/libvirt/berth";
  await h1.sh(`virsh managedsave cloud; ${forget}; virsh start cloud`);
  await h1.sh(`virsh destroy cloud; ${forget}; virsh snapshot-revert cloud early --running`);
  await h1.sh(`${forget}; virsh start template; grep -q template /run/libvirt/berth/seeds/template.iso`);
  expect([await h1.contents("cloud"), await h1.contents("template")]).toEqual(["02 00", "02 00"]);
});
