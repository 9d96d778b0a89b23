import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { libvirtDaemon } from "../../src/process/libvirt-daemon.ts";

const both = ["usr/sbin/libvirtd", "usr/sbin/virtqemud"];

test.each([
  ["libvirtd", "nothing is installed", []],
  ["libvirtd", "the modular daemons are installed but unused", [...both, "run/libvirt/libvirt-sock"]],
  ["virtqemud", "it listens alongside virtproxyd", [...both, "run/libvirt/libvirt-sock", "run/libvirt/virtqemud-sock"]],
  ["virtqemud", "it is enabled but stopped", [...both, "etc/systemd/system/sockets.target.wants/virtqemud.socket"]],
  ["virtqemud", "only it is installed", ["usr/sbin/virtqemud"]],
])("the host's daemon is %s if %s", (daemon, _title, files) => {
  const root = testDirectory();
  for (const file of files) {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), "");
  }
  expect(libvirtDaemon("qemu", root)).toBe(daemon);
});
