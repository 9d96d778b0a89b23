import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ClassifiedDisk } from "@berth/storage";
import { describe, expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { type DiskContext, diskHandover } from "../../src/handover/disk-commands.ts";
import { startHook } from "../../src/handover/start-hook.ts";

const volume = (shared: boolean, layout = "plain") =>
  ({
    backend: { name: shared ? "lvm" : "local-device", shared },
    location: { device: { volume: { group: "vg", name: "db", layout } } },
  }) as ClassifiedDisk;

const replica = (isUpToDate: boolean, isInSync: boolean, unmanaged?: string) =>
  ({
    backend: { shared: true, replication: async () => ({ resource: "r0", isUpToDate, peer: { isInSync }, unmanaged }) },
    location: {},
  }) as unknown as ClassifiedDisk;

const handover = (disk: ClassifiedDisk, context: Partial<DiskContext> = {}) =>
  diskHandover(disk, { isLast: true, ranHere: false, hasReservations: false, ...context } as DiskContext);

it.each<[string, ClassifiedDisk, Partial<DiskContext>, boolean, boolean]>([
  ["a shared volume", volume(true), {}, true, false],
  ["a shared volume of a fleet that goes on", volume(true), { isLast: false }, false, true],
  ["a local volume of a fleet that goes on", volume(false), { isLast: false }, true, false],
  ["a shared thin volume", volume(true, "pooled"), {}, false, false],
  ["a reserved volume", volume(true), { hasReservations: true }, true, true],
  ["a replica in sync", replica(true, true), {}, true, false],
  ["a lone replica whose guest last ran here", replica(true, false), { ranHere: true }, true, false],
  ["a lone replica whose guest last ran elsewhere", replica(true, false), {}, false, true],
  ["an outdated replica", replica(false, false), { ranHere: true }, false, true],
  ["a replica that the operator promotes", replica(true, true, "unsafe"), {}, false, false],
])("leaving activates %s only if that is safe, or says why not", async (_, disk, context, isActivated, warns) => {
  const { commands, caveat } = await handover(disk, context);
  expect([commands.length > 0, caveat !== undefined]).toEqual([isActivated, warns]);
});

describe("the hook that a host keeps", () => {
  /** Returns the storage commands that the hook runs. Each of them fails, which must not fail the hook. */
  async function callsOf(operation: string, uuid: string, files: Readonly<Record<string, string>> = {}) {
    const root = testDirectory();
    const commands = [...(await handover(volume(true))).commands, ...(await handover(replica(true, true))).commands];
    const tool = (name: string) => `#!/bin/sh\necho ${name} "$@" >&3; exit 1\n`;
    const all = { hook: startHook("kvm", root, [{ uuid: "1234", commands }]), ...files };
    mkdirSync(join(root, "bin"));
    for (const [name, text] of Object.entries(all)) writeFileSync(join(root, name), text);
    for (const name of ["lvchange", "drbdadm", "udevadm", "install", "flock"])
      writeFileSync(join(root, "bin", name), tool(name), { mode: 0o755 });
    return execFileSync("/bin/sh", ["-c", `/bin/sh ${root}/hook db ${operation} 3>&1`], {
      input: `<domain>\n  <uuid>${uuid}</uuid>\n</domain>\n`,
      env: { PATH: join(root, "bin") },
      encoding: "utf8",
    });
  }

  it("activates a guest's volumes before its start", async () => {
    expect(await callsOf("prepare", "1234")).toMatch(/lvchange .* vg\/db\n.*drbdadm adjust r0\ndrbdadm primary r0\n/s);
  });

  it("leaves them alone for another guest or operation, and while Berth runs the host in a fleet", async () => {
    const inFleet = { "fleet.json": "{}", "50-berth": "# Installed by Berth's set-up." };
    const calls = [callsOf("prepare", "5678"), callsOf("release", "1234"), callsOf("prepare", "1234", inFleet)];
    expect((await Promise.all(calls)).join("")).not.toMatch(/lvchange|drbdadm/);
  });
});
