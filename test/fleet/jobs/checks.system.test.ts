/** The checks of the guest commands as a client of the API meets them, on real hosts. */
import { readFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import type { CommandOf, GuestCommand } from "@berth/agent/commands/command-table";
import { policyTokenPath } from "@berth/fleet/store/jobs-path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { monitor } from "../../differential/observe.ts";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { type Command, commands } from "./commands.ts";
import { Site, timeoutMs } from "./site.ts";

const soon = { timeout: 90_000, interval: 200 };
const image = `${nasPath}/base/halt.qcow2`;
const key = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"B".repeat(43)}\n`;
let site: Site;

beforeAll(async () => {
  const command = commands.find(({ name }) => name === "snapshot-revert-internal") as Command;
  site = await Site.start([{ guest: "g1", command: { ...command, history: [] } }], { profile: "standard" });
  await site.sh(`cd base; head -c 200000 halt.qcow2 > half.qcow2; tar cf machine.ova halt.qcow2; mkdir directory.iso`);
}, 2 * timeoutMs);

afterAll(() => site?.[Symbol.asyncDispose]());

const token = () => readFileSync(policyTokenPath(site.signer.stateDir), "utf8");
const plan = (command: GuestCommand) => site.agent().jobs.plan({ command, policy_token: token() });

async function run(command: GuestCommand) {
  const { id } = await site.agent().jobs.submit({ command, policy_token: token() });
  await expect.poll(async () => (await site.agent().jobs.get(id)).state, soon).not.toMatch(/running|waiting/);
  return site.agent().jobs.get(id);
}

function newGuest(name: string, more: Partial<CommandOf<"new">["definition"]>): GuestCommand {
  return { kind: "new", definition: { name, image, keys: [key], cpus: 1, memory_mib: 64, bridge: "br0", ...more } };
}

const disk = (file: string, device = "disk") =>
  `<disk type='file' device='${device}'><source file='${nasPath}/base/${file}'/><target dev='sdb'/></disk>`;

test.each<[string, Partial<CommandOf<"new">["definition"]>, string]>([
  ["an incomplete image", { image: `${nasPath}/base/half.qcow2` }, "incomplete or damaged"],
  ["an incomplete image for a pool", { image: `${nasPath}/base/half.qcow2`, pool: "p" }, "incomplete or damaged"],
  ["a missing image", { image: `${nasPath}/none.qcow2` }, "was not found on any host"],
  ["a disk smaller than its image", { image: `${nasPath}/base/large.raw`, disk_mib: 1 }, "smaller than the disk in"],
  ["a directory as a medium", { devices: [disk("directory.iso", "cdrom")] }, "is not an image file"],
  ["an OVA as a disk", { devices: [disk("machine.ova")] }, "is a tar archive"],
  ["a device that is no XML", { devices: ["<disk>"] }, "command.definition.devices.0: "],
  ["a bridge that no host has", { bridge: "br9" }, "was not found on any host"],
  ["user data that cloud-init ignores", { user_data: btoa("packages: []") }, "none of cloud-init's formats"],
])("a new guest with %s is refused", async (_what, fields, message) => {
  await site.sh("truncate -s 2M base/large.raw");
  await expect(run(newGuest("bad", fields))).rejects.toThrow(message);
  expect(site.files().filter((name) => name.includes("bad"))).toEqual([]);
});

test.each([
  [{ kind: "cdrom", path: `${nasPath}/base/directory.iso` }, "is not an image file"],
  [{ kind: "image", path: `${nasPath}/base/machine.ova`, format: "raw" }, "is a tar archive"],
  [{ kind: "image", path: `${nasPath}/base/halt.qcow2`, format: "raw" }, "to be used as a raw one"],
] as const)("attaching %j is refused", async (device, message) => {
  await expect(run({ kind: "attach", guest: "g1", device })).rejects.toThrow(message);
});

test("a client without the token is refused before its user data or files are read", async () => {
  const fields = { user_data: gzipSync("#cloud-config\n- [").toString("base64"), image: `${nasPath}/base/half.qcow2` };
  for (const command of [newGuest("bad", fields), { kind: "delete-volume", pool: "p", guest: "v" } as const])
    await expect(site.agent().jobs.plan({ command })).rejects.toMatchObject({ code: "NOT_AUTHORISED" });
});

test("root needs no token for a repair, as in release 0.4.0", async () => {
  const { sentences } = await site.agent().jobs.plan({ command: { kind: "repair-replicas", guest: "g1" } });
  expect(sentences).toEqual(["g1 lacks no replica in a DRBD pool."]);
});

test("a new guest gets the default size, and the next one is warned of its address", async () => {
  const ip = { addresses: ["192.0.2.10/24"], gateways: [], dns: [] };
  expect(await run(newGuest("first", { ip }))).toMatchObject({ state: "done" });
  expect(await site.sh("qemu-img info -U first.qcow2")).toContain("virtual size: 20 GiB");
  await expect
    .poll(async () => (await plan(newGuest("second", { ip }))).sentences, soon)
    .toContain("warning: 192.0.2.10 is also an address of first.");
});

test("a size with a plus adds to the present one", async () => {
  await site.berth("set g1 --disk +3M", site.signer);
  expect(await site.sh("qemu-img info -U g1-0.qcow2")).toContain("virtual size: 4 MiB");
});

test("a detach that the guest has ignored can be repeated, or taken back", async () => {
  const detach = { kind: "detach", guest: "first", device: { kind: "disk", name: "vdb" } } as const;
  await expect.poll(async () => (await site.locate("first")).state, soon).toBe("running");
  const { host = site.owner } = await site.locate("first");
  const isPending = async () => "next_start" in ((await site.agent().details("first")).items[0] ?? {});
  // QEMU asks for a removal by setting bit 1 of ACPI's event register, which is cleared by writing that bit.
  const isAsked = async () => (Number((await monitor(host.libvirtd, "first", "i /b 0x620")).split("= ")[1]) & 2) !== 0;
  const clear = () => monitor(host.libvirtd, "first", "o /b 0x620 2");
  // The register reads as all ones until the firmware has set it up.
  await expect.poll(isAsked, soon).toBe(false);
  await site.berth("attach first --disk 1M", site.signer);
  for (const log of [[{ unchanged: false }], [expect.stringContaining("first is asked again")]]) {
    await clear();
    expect(await isAsked()).toBe(false);
    expect(await run(detach)).toMatchObject({ state: "done", log });
    await expect.poll(isAsked, soon).toBe(true);
    await expect.poll(isPending, soon).toBe(true);
  }
  await site.berth(`attach first --disk ${nasPath}/first-vdb.qcow2`, site.signer);
  await expect.poll(isPending, soon).toBe(false);
});

test("a stop warns of a clone in progress, which then is complete or leaves nothing", {
  timeout: timeoutMs,
}, async () => {
  const trace = site.gate.trace("g1", { index: 0, step: "clone", moment: "during", count: 1 });
  const cloned = site.client(site.signer).run("clone g1 cut --down");
  await expect.poll(() => trace.isHeld, soon).toBe(true);
  expect(await site.berth("stop g1 --yes")).toContain("warning: `berth clone g1 cut` is undone if");
  trace.runTo(undefined);
  await cloned;
  const state = async () => (await site.jobs()).at(-1)?.state;
  await expect.poll(state, soon).toMatch(/^(un)?done$/);
  expect(site.files().some((name) => name.includes("cut"))).toBe((await state()) === "done");
});
