import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { runOnNfsKernel } from "./nfs-kernel.ts";

const timeout = 400_000;

it("NFSv4 refuses the late write of a frozen QEMU, and accepts that of a killed one", { timeout }, async () => {
  using scratch = mkdtempDisposableSync(join(tmpdir(), "berth-nfs-"));
  const output = await runOnNfsKernel(join(import.meta.dirname, "nfs4-late-write.ts"), scratch.path, timeout - 10_000);
  expect(output).toContain("frozen: the successor's write");
  expect(output).toContain("killed: the late write");
});
