/** A fleet on storage that Berth classifies as shared, with helpers that write and read the guests' disks. */
import { afterAll, beforeAll, expect, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { type FleetHost, nasPath } from "../../support/fleet/fleet-host.ts";
import type { GuestPromise } from "../../support/fleet/fleet-policy.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";

export const soon = { timeout: 60_000, interval: 250 };

export function diskXml(file: string, more = "", target = "vda"): string {
  const [path, format] = [file.startsWith("/") ? file : `${nasPath}/${file}`, file.split(".").at(-1)];
  return `<disk type='file'><driver type='${format}'/><source file='${path}'/><target dev='${target}'/>${more}</disk>`;
}

/** A host's shell and commands. Relative paths are on the shared storage. */
export function shellOf(host: () => FleetHost) {
  const sh = async (line: string) => (await host().libvirtd.run("sh", "-ec", `cd ${nasPath}; ${line}`)).stdout.trim();
  const run = async (line: string, exitCode = 0) => {
    const { code, stdout, stderr } = await berth(host(), line);
    expect(code, `berth ${line}: ${stdout}${stderr}`).toBe(exitCode);
    return stdout + stderr;
  };
  const qemuIo = (guest: string, disk: number, command: string) =>
    `virsh qemu-monitor-command ${guest} --hmp 'qemu-io -d /machine/peripheral/virtio-disk${disk}/virtio-backend "${command}"'`;
  /** Returns the distinct 4-byte words of an image in order, as one byte each: `01 00` is ones followed by zeros. */
  const contentsOf = (image: string) =>
    sh(
      `qemu-img convert -U -O raw ${image} /run/copy; od -An -tx1 -w4 /run/copy | awk '$1 != "*" { print $1 }' | xargs`,
    );
  const imageOf = (guest: string) => sh(`virsh domblklist ${guest} | awk '$1 == "vda" { print $2 }'`);
  return {
    sh,
    run,
    contentsOf,
    contents: async (guest: string) => contentsOf(await imageOf(guest)),
    /** Fills a range, given as offset and length, through the guest's QEMU. */
    write: (guest: string, byte: number, range = "0 1M", disk = 0) =>
      sh(`${qemuIo(guest, disk, `write -P ${byte} ${range}`)}; ${qemuIo(guest, disk, "flush")}`),
    /** Changes when the guest is restarted. */
    pidOf: (guest: string) => sh(`cat /run/libvirt/qemu/${guest}.pid`),
    async runs(guest: string) {
      const phase = async () => (await host().snapshot()).claims.guests.find((each) => each.guest === guest)?.phase;
      await vi
        .waitFor(async () => expect(await phase()).toBe("running"), soon)
        .catch(async () => expect.fail(await run(`explain ${guest}`)));
    },
  };
}

/** Runs the guests on h1 for the tests of one file. @param script creates their images on h1 */
export function diskSite(hosts: number, guests: readonly GuestPromise[], script: string, nas = {}, more = {}) {
  let fleet: Fleet;
  const on = (name: string) => shellOf(() => fleet.host(name));
  vi.setConfig({ testTimeout: 240_000 });
  beforeAll(async () => {
    // A clone could not use the recorder's socket of its original.
    const quiet = guests.map(({ edit = (xml) => xml, ...guest }) => ({
      ...guest,
      host: "web",
      edit: (xml: string) => edit(xml.replace(/<serial.*<\/serial>/, "")),
    }));
    fleet = await Fleet.start({ hosts, guests: quiet, profile: "standard", nas, berth: false, ...more });
    await on("h1").sh(script);
    fleet.host("h1").setClass("web", true);
    await fleet.startBerth();
    for (const { name } of guests) await on("h1").runs(name);
    for (const host of fleet.hosts) host.setClass("web", true);
    fleet.reload();
  }, 240_000);
  afterAll(() => fleet?.stop());
  return { fleet: () => fleet, on, ...on("h1") };
}
