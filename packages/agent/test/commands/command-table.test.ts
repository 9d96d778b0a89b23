import { gzipSync } from "node:zlib";
import { stepTraits } from "@berth/records/jobs/job";
import { expect, test } from "vitest";
import {
  commandText,
  type GuestCommand,
  guestCommandSchema,
  guestCommands,
  mayOnlyPush,
  rowOf,
  waitsForOtherJobs,
} from "../../src/commands/command-table.ts";
import { completeGuest, newGuestRequest } from "../../src/commands/new/new-guest-request.ts";

const guest = "web1";
const key = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"C".repeat(43)}`;

/** Each example has its text, whether it waits for another job, and whether it can run without a quorum. */
const examples: readonly [GuestCommand, string, boolean, boolean][] = [
  [{ kind: "new", definition: { name: guest } }, "new web1", false, true],
  [{ kind: "set", guest, cpus: 2 }, "set web1", true, true],
  [{ kind: "set", guest, disks: [{ size_mib: 9 }] }, "set web1", false, false],
  [{ kind: "set", guest, pool: "p" }, "set web1", false, false],
  [{ kind: "attach", guest, device: { kind: "disk", size_mib: 9 } }, "attach web1", false, false],
  [{ kind: "attach", guest, device: { kind: "image", path: "/a.raw" } }, "attach web1", true, false],
  [{ kind: "attach", guest, device: { kind: "cdrom", path: "/a.iso" } }, "attach web1", true, true],
  [{ kind: "detach", guest, device: { kind: "cdrom" } }, "detach web1", true, true],
  [{ kind: "clone", guest, name: "web2" }, "clone web1 web2", false, false],
  [{ kind: "rename", guest, name: "web2" }, "rename web1 web2", false, false],
  [{ kind: "create-snapshot", guest, name: "a" }, "snapshot create web1 a", false, false],
  [{ kind: "revert-snapshot", guest, name: "a" }, "snapshot revert web1 a", false, false],
  [{ kind: "delete-snapshot", guest, name: "a" }, "snapshot delete web1 a", false, false],
  [{ kind: "delete", guest }, "delete web1", true, true],
  [{ kind: "delete", guest, disks: true }, "delete web1", false, false],
  [{ kind: "delete-volume", guest: "v", pool: "p" }, "pool delete-volume p v", false, false],
  [{ kind: "repair-replicas", guest }, "pool repair web1", false, false],
  [{ kind: "verify-replicas", pool: "p" }, "pool verify p", false, false],
  [{ kind: "back-up", guest }, "backup create web1", false, false],
  [{ kind: "verify-backups" }, "backup verify", true, false],
  [{ kind: "delete-backups", guest, backups: ["a"] }, "backup delete web1", false, false],
  [{ kind: "test-backup", guest }, "backup test web1", false, false],
  [{ kind: "restore", guest, as: "web2" }, "restore web1 --as web2", false, false],
  [{ kind: "import", ova: "/root/erp.OVA", pool: "main" }, "import erp", false, false],
];

test("every row has an example", () => {
  expect(new Set(examples.map(([{ kind }]) => kind))).toEqual(new Set(guestCommands.keys()));
});

test.each(examples)("the preconditions of %j follow from its steps", (command, text, waits, needsNoQuorum) => {
  expect(guestCommandSchema.parse(command)).toEqual(command);
  expect(commandText(command)).toBe(text);
  expect(waitsForOtherJobs(command)).toBe(waits);
  expect(mayOnlyPush(command)).toBe(needsNoQuorum);
});

test.each(examples)("the right of %j covers its steps, and only snapshots need no token", (command) => {
  const row = rowOf(command);
  const pushes = row.steps(command).some((kind) => stepTraits[kind].isPolicyOnly);
  expect(row.right).toBe(pushes ? "policy" : command.kind.endsWith("-snapshot") ? "socket" : "root");
});

const complete = (request: object, imageBytes = 0) =>
  completeGuest(newGuestRequest.parse({ name: guest, ...request }), "job", imageBytes);

test("a new guest gets the defaults of the command line, but no interface", () => {
  const defaults = { hostClass: "any", cpus: 2, memoryMib: 2048, diskMib: 20_480, user: "berth", keys: [] };
  expect(complete({})).toEqual({
    name: guest,
    ...defaults,
    devices: [expect.stringMatching(/^<disk type='file' device='cdrom'>(?!.*<source)/), "<panic model='isa'/>"],
  });
});

test("an installer gets a second medium and a tablet, and completing a definition again adds nothing", () => {
  const installed = complete({ iso: "/srv/windows.iso", drivers: "/srv/virtio.iso" });
  expect(installed.devices?.join()).toMatch(/windows.iso.*virtio.iso.*<input type='tablet'.*<panic/);
  expect(complete(installed)).toEqual(installed);
});

test("a disk has at least the size of its image", () => {
  const request = { image: "/a.qcow2", keys: [key] };
  expect(complete(request, 30 * 2 ** 30 + 1).diskMib).toBe(30_721);
  expect(() => complete({ ...request, diskMib: 16 }, 2 ** 26)).toThrow("16 MiB is smaller than the disk in /a.qcow2");
});

test("the fields of a new guest also have the names that the other commands use", () => {
  const request = { image: "/a.qcow2", host_class: "h1", memory_mib: 64, disk_mib: 8, user_data: "IyE=" };
  expect(complete(request)).toMatchObject({ hostClass: "h1", memoryMib: 64, diskMib: 8, userData: "IyE=" });
});

test("values are accepted with the line breaks that their files and tools give them", () => {
  const request = { image: "/a.qcow2", keys: [`${key}\r\n`], userData: "IyEv\nYmlu\n" };
  expect(complete(request)).toMatchObject({ keys: [key], userData: "IyEvYmlu" });
});

test("an installer, a bridge and a VLAN become devices", () => {
  const { devices, network } = complete({ iso: "/a.iso", bridge: "br0", vlan: 7 });
  expect(devices?.join()).toMatch(/bridge=.br0.*<tag id=.7.*file=.\/a.iso.*<graphics/);
  expect(network).toBeUndefined();
});

test.each([
  [{ memoryMib: 64, memory_mib: 128 }, "cannot be combined with memoryMib"],
  [{ iso: "/a.iso", pxe: true }, "cannot be combined with pxe"],
  [{ network: "a", bridge: "b" }, "cannot be combined with bridge"],
  [{ vlan: 7 }, "needs network or bridge"],
])("the request %j is refused", (request, message) => {
  expect(() => complete(request)).toThrow(message);
});

test("the schema reads neither user data nor device XML, because it applies before the authorization", () => {
  const userData = gzipSync("#cloud-config\n- [").toString("base64");
  const definition = { name: guest, image: "/a.qcow2", userData, devices: ["<disk>"] };
  expect(guestCommandSchema.safeParse({ kind: "new", definition }).success).toBe(true);
});
