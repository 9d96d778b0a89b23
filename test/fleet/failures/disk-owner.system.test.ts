import { chownSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { berth, virshMigrate } from "../../support/fleet/moving-fleet.ts";
import { tinyGuestXml } from "../../support/tiny-guest.ts";

/** NFS has no trusted extended attributes, so libvirt cannot remember owners there. */
const asOnNfs = ["remember_owner = 0"];
const uuid = "be570000-0000-4000-8000-00000000d15c";

function disk(target: string, source: string, type = "file"): string {
  return `<disk type='${type}'><driver type='qcow2'/><source ${source}/><target dev='${target}' bus='virtio'/></disk>`;
}

/** Creates an image owned by root:root with mode 0600, as virt-install does. */
async function makeImage(host: FleetHost, path: string, ...options: readonly string[]): Promise<void> {
  await host.libvirtd.run("qemu-img", "create", "-f", "qcow2", ...options, path, "8M");
  await host.libvirtd.run("chmod", "600", path);
}

/** Includes the ctime, which reveals even an ownership change that was reverted. */
function ownership(...paths: readonly string[]) {
  return paths.map((path) => {
    const { uid, gid, ctimeMs } = statSync(path);
    return { path, uid, gid, ctimeMs };
  });
}

function ended(host: FleetHost): Promise<void> {
  return vi.waitFor(async () => expect(await host.libvirtd.virsh("list", "--name")).toBe(""), 30_000);
}

describe("file ownership when a copy of a guest exits", () => {
  it("is unchanged for every kind of disk, even if the guest was started before the hook was installed", async () => {
    await using fleet = await Fleet.start({ hosts: 1, guests: [], berth: false, hook: false, qemuSettings: asOnNfs });
    const host = fleet.host("h1");
    const { virsh } = host.libvirtd;
    const at = (name: string) => join(fleet.storage, name);
    for (const name of ["a & b's", "volume", "base", "plugged"]) await makeImage(host, at(name));
    await makeImage(host, at("top"), "-F", "qcow2", "-b", at("base"));
    await virsh("pool-create-as", "shared", "dir", "--target", fleet.storage);
    const devices = [
      disk("vda", `file='${at("a &amp; b&apos;s")}'`),
      disk("vdb", "pool='shared' volume='volume'", "volume"),
      disk("vdc", `file='${at("top")}'`),
    ].join("");
    writeFileSync(at("nvram"), Buffer.alloc(64 << 10), { mode: 0o600 });
    await host.createByHand(
      tinyGuestXml({ name: "g", devices, extra: "<features><acpi/></features>" })
        .replace("type='rom'", "type='pflash'")
        .replace("</os>", `<nvram>${at("nvram")}</nvram></os>`),
    );
    host.setHook(true);
    await host.libvirtd.stopDaemon();
    await host.libvirtd.startDaemon();
    await virsh("attach-disk", "g", at("plugged"), "vdd", "--subdriver", "qcow2");
    const others = ["vda", "vdb", "vdd"].flatMap((target) => ["--diskspec", `${target},snapshot=no`]);
    const snapshot = ["--disk-only", "--no-metadata", "--diskspec", `vdc,file=${at("snapshot")}`, ...others];
    await virsh("snapshot-create-as", "g", ...snapshot);

    const files = ["a & b's", "volume", "base", "top", "snapshot", "plugged", "nvram"].map(at);
    const before = ownership(...files);
    expect(before.filter(({ uid }) => uid === 0)).toEqual([]);
    await host.signalGuest("g", "KILL");
    await ended(host);
    expect(ownership(...files)).toEqual(before);
    expect((await host.libvirtd.run("cat", "/proc/mounts")).stdout).not.toContain(fleet.storage);
  });

  it("is unchanged after a refused start, a failed migration and a completed migration", async () => {
    await using fleet = await Fleet.start({ hosts: 2, guests: [], berth: false, qemuSettings: asOnNfs });
    const [h1, h2] = [fleet.host("h1"), fleet.host("h2")];
    const image = join(fleet.storage, "image");
    await makeImage(h1, image);
    const xml = tinyGuestXml({ name: "g", uuid, devices: disk("vda", `file='${image}'`) });
    await h1.createByHand(xml);
    const before = ownership(image);
    expect(before[0]?.uid).not.toBe(0);

    await expect(h2.createByHand(xml)).rejects.toThrow(/lock/);
    expect(ownership(image)).toEqual(before);

    // Make the migration fail after the destination's QEMU has started.
    await h1.libvirtd.run("ip", "route", "add", "unreachable", h2.address);
    await expect(virshMigrate(h1, h2, "g")).rejects.toThrow(/No route to host/);
    await ended(h2);
    expect(ownership(image)).toEqual(before);

    await h1.libvirtd.run("ip", "route", "delete", "unreachable", h2.address);
    await virshMigrate(h1, h2, "g");
    await ended(h1);
    expect(statSync(image).uid).toBe(before[0]?.uid);
  });

  it("does not prevent a restart from an image that was returned to root, with remember_owner enabled", async () => {
    await using fleet = await Fleet.start({ hosts: 1, guests: [], berth: false });
    const host = fleet.host("h1");
    const image = join(fleet.storage, "image");
    await makeImage(host, image);
    const xml = tinyGuestXml({ name: "g", uuid, devices: disk("vda", `file='${image}'`) });
    await host.createByHand(xml);
    await host.libvirtd.virsh("destroy", "g");
    expect(statSync(image).uid).not.toBe(0);
    chownSync(image, 0, 0);
    await host.createByHand(xml);
    expect(await host.libvirtd.virsh("domstate", "g")).toBe("running");
  });
});

it("the status warns about a missing libvirt hook until the hook is installed", async () => {
  await using fleet = await Fleet.start({ hosts: 1, guests: [], hook: false });
  const host = fleet.host("h1");
  const status = async () => (await berth(host, "status")).stdout.replaceAll(/\s+/g, " ");
  await expect.poll(status).toMatch(/h1: libvirt's hook is missing.*set Berth up again/);
  host.setHook(true);
  await expect.poll(status).not.toMatch(/hook is missing/);
});
