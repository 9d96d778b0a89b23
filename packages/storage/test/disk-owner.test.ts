import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { diskOwnerProblem } from "../src/disk-owner.ts";

const stock = { "etc/libvirt/qemu.conf": '#user = "root"\n#dynamic_ownership = 0\n' };
const hookPath = "etc/libvirt/hooks/qemu.d/50-berth";
const hook = { [hookPath]: readFileSync(new URL("../../../deploy/libvirt-hook.sh", import.meta.url), "utf8") };
const selinux = { "sys/fs/selinux/enforce": "1" };

test.for<[string, Record<string, string>, string | undefined]>([
  ["no QEMU driver", {}, undefined],
  ["the hook", { ...stock, ...hook }, undefined],
  ["no hook", stock, "libvirt's hook is missing or outdated"],
  ["an older hook", { ...stock, [hookPath]: "# berth" }, "libvirt's hook is missing or outdated"],
  ["no dynamic ownership", { "etc/libvirt/qemu.conf": "dynamic_ownership = 0" }, undefined],
  ["QEMU as root", { "etc/libvirt/qemu.conf": 'user = "root"' }, undefined],
  ["SELinux and no setfattr", { ...stock, ...hook, ...selinux }, "setfattr is missing"],
  ["SELinux and setfattr", { ...stock, ...hook, ...selinux, "usr/bin/setfattr": "" }, undefined],
])("diskOwnerProblem on a host with %s", ([, files, cause]) => {
  const root = testDirectory();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  expect(diskOwnerProblem(root)?.split(",")[0]).toBe(cause);
});
