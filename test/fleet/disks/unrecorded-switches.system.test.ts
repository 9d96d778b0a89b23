/** A guest changes its disks or firmware state while its host cannot tell the fleet. The tests build on each other. */
import { expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const names = ["snapped", "copied", "aborted", "copying", "firmware", "merged", "attached", "plain"];
const variables = "/var/lib/libvirt/qemu/nvram/firmware.fd";
const withFirmware = (xml: string) =>
  xml
    .replace(
      "</os>",
      `<loader readonly='yes' type='pflash'>${nasPath}/code.fd</loader><nvram>${variables}</nvram></os>`,
    )
    .replace("<devices>", "<features><acpi/></features><devices>");
const { fleet, on, sh, write } = diskSite(
  3,
  names.map((name) => ({ name, devices: diskXml(`${name}.raw`), ...(name === "firmware" && { edit: withFirmware }) })),
  `mkdir -p elsewhere $(dirname ${variables}); truncate -s 4M second.raw ${names.map((name) => `${name}.raw`).join(" ")}
  truncate -s 128K code.fd ${variables}`,
);
const h2 = on("h2");
const barriers = () => h2.sh("ls | sed -n 's/[.].*berth-switch$//p' | xargs");
const explain = async (guest: string) => (await berth(fleet().host("h2"), `explain guest/${guest}`)).stdout;
const copy = (guest: string, options: string) =>
  sh(`virsh blockcopy ${guest} vda ${nasPath}/${guest}-copy.raw --format raw --transient-job --wait ${options}`);

/** Returns the contents of the guest's disk on each host that runs it. */
async function contentsOn(guest: string, ...hosts: readonly string[]): Promise<string[]> {
  const found = [];
  for (const host of hosts.map(on))
    if ((await host.sh("virsh list --name")).split("\n").includes(guest)) found.push(await host.contents(guest));
  return found;
}

test("a switch that the fleet has recorded leaves no barrier", async () => {
  await sh(`virsh snapshot-create-as merged --disk-only --no-metadata --diskspec vda,file=${nasPath}/merged.top`);
  await copy("plain", "");
  await vi.waitFor(async () => expect(await barriers()).toBe("plain"), soon);
  await sh("virsh blockjob plain vda --pivot");
  await vi.waitFor(async () => expect(await barriers()).toBe(""), soon);
});

test("without an agent, a host marks each guest whose record is outdated, and no other", async () => {
  for (const name of names) await write(name, 1);
  await copy("copying", "");
  fleet().host("h1").daemon("agent").signal("SIGKILL");
  await sh(`virsh snapshot-create-as snapped night --disk-only --diskspec vda,file=${nasPath}/elsewhere/night.qcow2`);
  await copy("copied", "--pivot");
  await copy("aborted", "--finish");
  await sh(
    `virsh blockcommit merged vda --active --pivot; virsh attach-disk attached ${nasPath}/second.raw vdb --persistent`,
  );
  await sh(`echo entry | dd of=${variables} conv=notrunc`);
  for (const name of names) await write(name, 2);
  await vi.waitFor(async () => expect(await barriers()).toBe("attached copied copying firmware merged snapped"), soon);
});

test("after its power cut, the marked guests stay off and name what they lack", async () => {
  await fleet().host("h1").powerCut();
  for (const name of ["plain", "aborted"])
    await vi.waitFor(async () => expect(await contentsOn(name, "h2", "h3")).toEqual(["02 00"]), soon);
  for (const [name, reason] of [
    ["snapped", `from ${nasPath}/snapped.raw to ${nasPath}/elsewhere/night.qcow2 on h1`],
    ["copied", `from ${nasPath}/copied.raw to ${nasPath}/copied-copy.raw on h1`],
    ["copying", `from ${nasPath}/copying.raw to ${nasPath}/copying-copy.raw on h1`],
    ["merged", `from ${nasPath}/merged.top to ${nasPath}/merged.raw on h1`],
    ["attached", `${nasPath}/second.raw was attached on h1`],
    ["firmware", "UEFI variables or TPM state changed on h1"],
  ] as const) {
    await vi.waitFor(async () => expect(await explain(name)).toContain(reason), soon);
    expect(await contentsOn(name, "h2", "h3")).toEqual([]);
  }
});

test("an operator can accept the old image, and the other guests start from their last writes once their host is back", async () => {
  await h2.run("accept-data copying --yes --operator ann");
  await vi.waitFor(async () => expect(await contentsOn("copying", "h2")).toEqual(["02 00"]), soon);
  await fleet().host("h1").boot();
  for (const name of ["snapped", "copied", "firmware", "attached", "merged"]) {
    const starts = async () => expect(await contentsOn(name, "h1", "h2", "h3"), await explain(name)).toEqual(["02 00"]);
    await vi.waitFor(starts, { timeout: 120_000, interval: 1_000 });
  }
  expect(await sh("virsh domblklist attached")).toContain("second.raw");
  expect(await sh(`head -c 5 ${variables}`)).toBe("entry");
});
