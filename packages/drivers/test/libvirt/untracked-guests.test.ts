import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { DomainState } from "@berth/model";
import { expect, it, onTestFinished } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { withUntrackedGuests } from "../../src/libvirt/untracked-guests.ts";

it("a guest that libvirt reports as shut off is unknown while its process is alive, unless it has just started", async () => {
  const uuid = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";
  const directory = testDirectory();
  const qemu = spawn("sh", ["-c", "echo; read line", "-uuid", uuid]);
  onTestFinished(() => {
    qemu.kill("SIGKILL");
  });
  await once(qemu.stdout, "data");
  writeFileSync(join(directory, "web1.pid"), String(qemu.pid));
  const size = { current: 0, maximum: 0 };
  const web1 = {
    name: "web1",
    uuid,
    persistent: true,
    autostart: false,
    managedSave: false,
    vcpus: size,
    memoryKib: size,
  };
  const seen = async (...states: DomainState[]) => {
    const poll = async () => ({ domains: [{ ...web1, state: states.shift() ?? "shutoff" }], networks: [] });
    return (await withUntrackedGuests(poll, directory)).domains[0];
  };
  expect(await seen()).toMatchObject({ state: "unknown", unknownReason: expect.stringContaining(`${qemu.pid}`) });
  expect(await seen("shutoff", "running")).toMatchObject({ state: "running" });
  qemu.kill("SIGKILL");
  await once(qemu, "exit");
  expect(await seen()).toMatchObject({ state: "shutoff" });
});
