/**
 * Runs the gate's system files of the suites `system` and `faults` with Debian 13's libvirt, QEMU and tools.
 * `SYSTEM_TESTS="failover live-move"` selects other files.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { debian13Root } from "../../repo/setup/prerequisites.ts";
import { filesIn } from "../../repo/setup/schedule.ts";
import { testDirectory } from "../../support/test-directory.ts";

const checkout = join(import.meta.dirname, "../../..");
const gate = filesIn(["gate"]).map(({ path }) => path);
const filters = process.env.SYSTEM_TESTS?.match(/\S+/g) ?? gate.filter((path) => path.endsWith(".system.test.ts"));
/** Skip reasons that depend on the kernel rather than on the root file system. */
const kernelLimits = /: (this kernel mounts no |there is no \/dev\/fuse)/;

async function runOnDebian13(...command: readonly string[]): Promise<{ status: number | null; output: string }> {
  const scratch = testDirectory();
  const PATH = `${dirname(process.execPath)}:/usr/sbin:/usr/bin`;
  const child = spawn("test/support/debian13/run-in.sh", [debian13Root(), scratch, ...command], {
    cwd: checkout,
    // The bundle is shared with this machine, so the inner run must not rebuild it.
    env: { PATH, HOME: "/root", LANG: "C.UTF-8", NO_COLOR: "1", TEST_PACKAGE: "" },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const closed = once(child, "close");
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await closed;
  });
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
    process.stdout.write(text);
  });
  const [status] = await closed;
  return { status, output };
}

it("runs commands on Debian 13, even after they enter another mount namespace", async () => {
  const { output } = await runOnDebian13("nsenter", "--target=1", "--mount", "cat", "/etc/debian_version");
  expect(output).toMatch(/^13\./);
});

it("passes the gate's system tests, and skips only what the kernel lacks", { timeout: 2 * 3_600_000 }, async () => {
  const { status, output } = await runOnDebian13(
    "tini",
    "--",
    "node",
    "test/repo/setup/run.ts",
    "system",
    "faults",
    ...filters,
  );
  const lines = output.trim().split("\n");
  expect(lines.at(-1)).toMatch(/^[1-9]\d* passed, 0 failed, /);
  expect(lines.filter((line) => line.startsWith("Skipped ") && !kernelLimits.test(line))).toEqual([]);
  expect(status).toBe(0);
});
