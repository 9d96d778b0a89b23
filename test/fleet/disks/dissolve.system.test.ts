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
  [{ name: "archive", devices: diskXml("archive.qcow2"), edit: withVariables }],
  "qemu-img create -f qcow2 archive.qcow2 4M; truncate -s 64K blank.fd",
);
const [h1, h2] = [on("h1"), on("h2")];

test("the last host defines a guest that was stopped on a removed host, with its variables and snapshots", async () => {
  await vi.waitFor(() => h1.run("move archive --to h2 --boot --dry-run"), soon);
  await h1.run("move archive --to h2 --boot --yes --timeout 60s");
  await h2.runs("archive");
  await h1.run("snapshot create archive kept");
  await h2.write("archive", 1);
  await h2.sh(`printf boot | dd of=${variables} conv=notrunc`);
  await h1.run("stop archive");
  for (const line of ["drain h2 --wait", "fleet role h2 member", "fleet remove h2"])
    await vi.waitFor(() => h1.run(line), soon);
  await vi.waitFor(() => h2.sh("! grep -q '\"h2\"' /var/lib/berth/members.json"), soon);
  await fleet().host("h2").runningDaemon("agent")?.kill();
  expect(await h2.run("fleet leave")).toContain("undefined here: archive");
  expect(await h1.run("fleet leave --operator ops")).toContain("archive is now defined here");
  await h1.sh("virsh start archive");
  expect(await h1.sh(`head -c 4 ${variables}; virsh snapshot-list archive --name`)).toBe("bootkept");
  expect(await h1.contents("archive")).toBe("01 00");
});
