/** @module-tag exclusive */
import { expect, it, vi } from "vitest";
import { linear, linkedHosts, soon, useMirroredSite } from "./drbd-site.ts";

const site = useMirroredSite({ sdb: linear(1, 120) });
const { berth, sh } = site;

it("after the last host has left, libvirt starts a guest whose replica and logical volume are inactive", async () => {
  await berth(`pool add main drbd:vg0 ${linkedHosts}`);
  await berth("set db --pool main");
  const name = await site.volume("db-hda");
  await site.untilInSync(name);
  await sh("h1", "lvcreate -qy --zero n -L 4M -n logs vg0; lvchange --setactivationskip y vg0/logs");
  await sh("h1", "virsh attach-disk db /dev/vg0/logs vdb --config");
  for (const host of ["h2", "h3"]) await berth(`fleet role ${host} member`);
  for (const host of ["h2", "h3"])
    await vi.waitFor(() => berth(`fleet remove ${host} --yes --force --reason test --operator ops`), soon);
  expect(await vi.waitFor(() => berth("fleet leave --operator ops"), soon)).toContain("60-guest-storage");

  await sh("h1", `sed -i -E 's/(fencing|fence-peer) [^;]*;//' /etc/drbd.d/${name}.res`);
  await sh("h1", `virsh destroy db; udevadm settle; drbdadm down ${name}; vgchange --activate n vg0`);
  const trace = "virsh dumpxml db | sh -x /etc/libvirt/hooks/qemu.d/60-guest-storage db prepare";
  await sh("h1", `virsh start db || { ${trace}; exit 1; }`);
  expect(await site.stateOf("h1", name)).toMatch(/^Primary\S* UpToDate/);
  expect(await sh("h1", "virsh domblklist db")).toContain("/dev/vg0/logs");
});
