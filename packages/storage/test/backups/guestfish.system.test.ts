import { execFileSync, spawnSync } from "node:child_process";
import { expect, test, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { Guestfish } from "../../src/backups/index.ts";

vi.stubEnv("LIBGUESTFS_BACKEND_SETTINGS", "force_tcg");

const childrenOf = (parent: number, name: string) =>
  spawnSync("pgrep", ["-P", String(parent), name], { encoding: "utf8" })
    .stdout.split("\n")
    .filter(Boolean)
    .map(Number);

test("an interrupted start leaves no QEMU, even without the helper of libguestfs", { timeout: 300_000 }, async () => {
  const [directory, interrupt] = [testDirectory(), new AbortController()];
  execFileSync("qemu-img", ["create", "-q", "-f", "qcow2", `${directory}/disk`, "1M"]);
  const started = Guestfish.start([`${directory}/disk`], directory, interrupt.signal, () => {});
  const [fish = 0] = childrenOf(process.pid, "guestfish");
  const helper = await vi.waitUntil(
    () => childrenOf(fish, "qemu").length > 0 && childrenOf(fish, "guestfish")[0],
    240_000,
  );
  const [qemu] = childrenOf(fish, "qemu");
  process.kill(helper, "SIGKILL");
  // A running machine would power itself off once guestfish is gone, unlike one whose kernel does not boot.
  process.kill(qemu as number, "SIGSTOP");
  interrupt.abort();
  const stateOf = () => spawnSync("ps", ["-o", "stat=", "-p", String(qemu)], { encoding: "utf8" }).stdout;
  await Promise.all([expect(started).rejects.toThrow(), expect.poll(stateOf, { timeout: 10_000 }).toMatch(/^(Z|$)/)]);
});
