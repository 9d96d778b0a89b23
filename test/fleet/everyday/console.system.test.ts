/** The recorder uses the guest's first serial port, so the guest responds on its second. */
import { once } from "node:events";
import { readFileSync, statSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { startClient } from "../../support/console-client.ts";
import type { Fleet } from "../../support/fleet/fleet.ts";
import { type FleetHost, launcher } from "../../support/fleet/fleet-host.ts";
import { berth, route, startMovingFleet } from "../../support/fleet/moving-fleet.ts";
import { romFile } from "../../support/fleet/ticking-guest.ts";
import { tinyGuestType } from "../../support/tiny-guest.ts";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

/** Patches the ROM so that the guest answers each received byte with that byte plus one and a count of its answers. */
function withSerialAnswers(xml: string): string {
  const path = /type='rom'>([^<]+)/.exec(xml)?.[1] ?? "";
  const rom = readFileSync(path);
  const [start, tick, hook] = [0xf000, [0x80, 0xf0], 0xf500];
  const reply = [
    ...[0xb2, 0xf8, 0xec, 0xfe, 0xc0, 0xee], // mov dl, 0xf8; in al, dx; inc al; out dx, al
    ...[0xfe, 0x06, 0x00, 0x07, 0xa0, 0x00, 0x07, 0x04, 0x30, 0xee], // inc byte [0x700]; mov al, [0x700]; add al, '0'; out dx, al
  ];
  const poll = [0xba, 0xfd, 0x02, 0xec, 0xa8, 0x01, 0x74, reply.length]; // mov dx, 0x2fd; in al, dx; test al, 1; jz past the reply
  rom.writeUInt16LE(hook, rom.indexOf(Buffer.from(tick), start));
  rom.set([...poll, ...reply, 0xea, ...tick, 0x00, 0xf0], hook); // ...; jmp far to the tick
  return xml.replace(path, romFile(`serial-answers-${tinyGuestType()}`, rom));
}

const serial = "<serial type='pty'><target port='1'/></serial>";
const display = (listen: string) =>
  `<graphics type='vnc' autoport='yes'><listen type='${listen}'/></graphics><video><model type='none'/></video>`;
let fleet: Fleet;

const attach = (host: FleetHost, ...args: readonly string[]) =>
  startClient(...host.libvirtd.inside(launcher, "console", ...args));

beforeAll(async () => {
  fleet = await startMovingFleet({
    guests: [
      { name: "talker", devices: serial + display("address"), edit: withSerialAnswers },
      { name: "screen", devices: display("socket") },
      { name: "bare" },
    ],
  });
});

afterAll(() => fleet?.stop());

it("suggests the missing device for a guest without a console or display", async () => {
  const failure = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) });
  expect(await berth(fleet.host("h2"), "console bare")).toMatchObject(failure("add <serial type='pty'/>"));
  expect(await berth(fleet.host("h2"), "console bare --vnc")).toMatchObject(failure("add <graphics type='vnc'>"));
});

it.each(["talker", "screen"])("forwards the VNC handshake of %s to a private socket", async (guest) => {
  const path = join(fleet.folder, `${guest}.vnc`);
  const { terminate, shows, exitCode } = attach(fleet.host("h2"), guest, "--vnc", "--listen", path);
  await shows("stderr", `vncviewer ${path}`);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  const viewer = connect(path).setEncoding("latin1");
  let received = "";
  viewer.on("data", (text) => (received += text));
  // The RFB handshake: protocol version, no authentication, shared desktop.
  for (const [awaited, answer] of [
    ["RFB 003.008\n", "RFB 003.008\n"],
    ["\n\x01\x01", "\x01"],
    ["\x01\0\0\0\0", "\x01"],
    [`QEMU (${guest})`, ""],
  ] as const) {
    await expect.poll(() => received, { timeout: 30_000 }).toContain(awaited);
    viewer.write(answer);
  }
  const closed = once(viewer, "close");
  terminate();
  await Promise.all([closed, exitCode]);
  expect(statSync(path, { throwIfNoEntry: false })).toBeUndefined();
});

it("takes the console from virsh only by force, follows a live migration, and detaches on Ctrl-]", async () => {
  const [from, to, third] = await route(fleet, "talker");
  // script(1) provides a terminal for each client.
  const onTerminal = (host: FleetHost, line: string) =>
    startClient(...host.libvirtd.inside("script", "-qec", line, "/dev/null"));
  const virsh = onTerminal(from, "virsh -c qemu:///system console talker serial1");
  await virsh.shows("stdout", "Escape character");
  virsh.child.stdin.write("a");
  await virsh.shows("stdout", "b1");
  expect(await berth(third, "console talker")).toMatchObject({ code: 6, stderr: expect.stringContaining("virsh") });

  const { child, shows, exitCode } = onTerminal(third, `${launcher} console talker --force`);
  await shows("stdout", `Attached to talker on ${from.name}. Ctrl-] detaches.`);
  child.stdin.write("\x03");
  await shows("stdout", "\x042");
  expect(await berth(third, `move talker --to ${to.name}`)).toMatchObject({ code: 0 });
  await shows("stdout", `Reattached to talker on ${to.name}.`);
  child.stdin.write("x");
  await shows("stdout", "y3");
  child.stdin.write("\x1d");
  expect(await exitCode).toBe(0);

  const next = attach(from, "talker");
  next.child.stdin.write("k");
  await next.shows("stdout", "l4");
  await to.libvirtd.run("virsh", "-c", "qemu:///system", "destroy", "talker");
  await next.shows("stderr", "Reattached to talker");
  next.child.stdin.write("m");
  await next.shows("stdout", "n1");
});
