import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { readConfig } from "../../src/config/config-reader.ts";
import { type FileKind, fileLimits, readBytes, readBytesAsync, readUtf8 } from "../../src/state/read-file.ts";

let directory: string;
beforeEach(() => {
  directory = testDirectory();
});

function sparse(bytes: number): string {
  const path = join(directory, "large");
  writeFileSync(path, "");
  truncateSync(path, bytes);
  return path;
}

function pipe(name = "pipe"): string {
  execFileSync("mkfifo", [join(directory, name)]);
  return join(directory, name);
}

it.each(Object.keys(fileLimits) as FileKind[])("refuses a %s file that exceeds its size limit", async (kind) => {
  const path = sparse(fileLimits[kind].bytes + 1);
  const refusal = /large: at \d+\.1 MiB it is larger than the limit of \d+ MiB for .*; \w+/;
  expect(() => readBytes(path, kind)).toThrow(refusal);
  await expect(readBytesAsync(path, kind)).rejects.toThrow(refusal);
});

it("reads a file exactly at the limit, and a file that reports no size", () => {
  expect(readBytes(sparse(fileLimits.secret.bytes), "secret").length).toBe(fileLimits.secret.bytes);
  expect(readUtf8("/proc/self/smaps", "state")).toMatch(/VmFlags:.*\n$/);
});

it("refuses directories, devices and pipes by their type", () => {
  expect(() => readBytes(directory, "secret")).toThrow("it is a directory");
  expect(() => readBytes("/dev/zero", "secret", { allowPipe: true })).toThrow("it is a device");
  expect(() => readBytes(pipe(), "secret")).toThrow("it is a pipe");
});

it("reads an allowed pipe to its end or the limit, and times out if it has no writer", async () => {
  const path = pipe();
  const read = () => readUtf8(path, "secret", { allowPipe: true });
  expect(read).toThrow("no program writes to");
  const slow = spawn("sh", ["-c", 'echo; (printf one; sleep 0.1; printf two) > "$0"', path]);
  await once(slow.stdout, "data");
  expect(read()).toBe("onetwo");
  const endless = spawn("sh", ["-c", 'echo; exec yes > "$0"', path]);
  await once(endless.stdout, "data");
  expect(read).toThrow("larger than the limit of 1 MiB");
});

it("lets /dev/null mask a configuration file, and reports a pipe in conf.d", async () => {
  const file = join(directory, "config.yaml");
  symlinkSync("/dev/null", file);
  await expect(readConfig({ file, env: {} })).resolves.toMatchObject({ classes: [] });
  mkdirSync(join(directory, "conf.d"));
  pipe("conf.d/a.yaml");
  await expect(readConfig({ file, env: {} })).rejects.toThrow("a.yaml: cannot be read: it is a pipe");
});

it("refuses excessively nested configuration", async () => {
  const file = join(directory, "config.yaml");
  writeFileSync(file, `classes: ${"[".repeat(20_000)}${"]".repeat(20_000)}`);
  await expect(readConfig({ file, env: {} })).rejects.toMatchObject({ code: "CONFIG_INVALID" });
});
