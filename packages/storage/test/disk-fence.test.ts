import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readAgentConfig } from "@berth/runtime/config/config-reader";
import { diskFenceFault, diskFencePattern } from "@berth/runtime/config/disk-fence";
import { describe, expect, test } from "vitest";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import { runDiskFence } from "../src/fencing/fence-command.ts";

const directory = suiteDirectory();

function command(name: string, lines: string): string {
  const file = join(directory, name);
  writeFileSync(file, `#!/bin/sh\n${lines}\n`);
  chmodSync(file, 0o755);
  return file;
}

describe("the disk fence command", () => {
  test.each([
    [`--name "rack 3" --plug='a b' ''`, "--name|rack 3|--plug=a b||"],
    [String.raw`it's a"b"c "open back\slash`, String.raw`it's|a"b"c|"open|back\slash|`],
    [`'"kept"'`, '"kept"|'],
  ])("has quotes stripped only around a whole argument: %s", async (args, expected) => {
    const received = join(directory, "received");
    const setting = `"${command("my fence", `printf '%s|' "$@" > ${received}`)}" ${args}`;
    expect(setting).toMatch(diskFencePattern);
    expect(diskFenceFault(setting)).toBeUndefined();
    await runDiskFence(setting, "h1", "web");
    expect(readFileSync(received, "utf8")).toBe(`${expected}h1|web|`);
  });

  test("never receives a guest's name in a form that looks like an option", async () => {
    const file = command("helpful", 'for word; do [ "$word" != -h ] || exit 0; done; echo "$2"; exit 1');
    await expect(runDiskFence(file, "h1", "-h")).rejects.toThrow("guest/-h");
  });

  test("has its arguments redacted in its output", async () => {
    const file = command("verbose", 'echo "failed: $*"; exit 1');
    const failure = runDiskFence(`${file} --plug 3 -p hunter2 --auth=hunter3 -Phunter4`, "h1", "web");
    await expect(failure).rejects.toThrow("failed: --plug 3 -p *** --auth=*** -P*** h1 web");
  });

  test("receives its own arguments, the host and the guest, without shell expansion", async () => {
    const argsFile = join(directory, "told");
    const file = command("fence", `printf '%s|' "$@" > ${argsFile}`);
    await runDiskFence(`${file} --pdu 3`, "h1", "web $(date)");
    expect(readFileSync(argsFile, "utf8")).toBe("--pdu|3|h1|web $(date)|");
  });

  test("fails with its stderr, or with its stdout if stderr is empty", async () => {
    const file = command("refused", "echo asking the switch\necho 'outlet 4:' >&2\necho 'no such outlet' >&2\nexit 3");
    await expect(runDiskFence(file, "h1", "web1")).rejects.toThrow(
      `${file} failed with exit code 3: outlet 4: no such outlet`,
    );
    const quiet = command("quiet", "echo the switch is busy\nexit 1");
    await expect(runDiskFence(quiet, "h1", "web1")).rejects.toThrow("failed with exit code 1: the switch is busy");
  });

  test("is killed at its timeout", async () => {
    const file = command("slow", "echo asking >&2\nexec sleep 600");
    await expect(runDiskFence(file, "h1", "web1", 1_000)).rejects.toThrow(/did not finish within 1 s/);
  });

  test("fails with ENOENT if it does not exist", async () => {
    await expect(runDiskFence(join(directory, "none"), "h1", "web1")).rejects.toThrow(/cannot be run \(ENOENT\)/);
  });
});

describe("the disk_fence setting", () => {
  const read = (value: string) => {
    const file = join(directory, "config.yaml");
    writeFileSync(file, `disk_fence: ${value}\n`);
    return readAgentConfig({ file, env: {} });
  };

  test("accepts none, wait or a command", async () => {
    for (const value of ["none", "wait", "/usr/sbin/fence-disk --pdu 3"])
      expect((await read(value)).agent.diskFence).toBe(value);
    expect(
      (await readAgentConfig({ file: join(directory, "config.yaml"), env: { BERTH_DISK_FENCE: "wait" } })).agent,
    ).toMatchObject({ diskFence: "wait" });
  });

  test("rejects other values, reporting their position and the valid choices", async () => {
    for (const value of ["fence-disk", "Wait", "''", "true"])
      await expect(read(value)).rejects.toThrow(/config\.yaml:1:\d+: .*disk_fence/);
    await expect(read("fence-disk")).rejects.toThrow(/one of none, wait, or a command with its absolute path/);
    await expect(
      readAgentConfig({ file: join(directory, "config.yaml"), env: { BERTH_DISK_FENCE: "x" } }),
    ).rejects.toThrow();
  });

  test("reports a command that this host cannot run", () => {
    const file = join(directory, "plain");
    writeFileSync(file, "");
    expect(diskFenceFault("none")).toBeUndefined();
    expect(diskFenceFault(`${command("good", "")} --pdu 3`)).toBeUndefined();
    expect(diskFenceFault(join(directory, "none"))).toMatch(/does not exist/);
    expect(diskFenceFault(directory)).toMatch(/is not a file/);
    expect(diskFenceFault(file)).toMatch(/is not executable/);
  });
});
