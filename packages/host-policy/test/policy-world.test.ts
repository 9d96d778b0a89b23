import { spawn, spawnSync } from "node:child_process";
import { symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import { createPolicyWorld } from "../src/policy-world.ts";

const world = createPolicyWorld({ BERTH_TEST: "seen" });
const directory = suiteDirectory();

test("reads files as UTF-8, including /proc files that report size 0", () => {
  writeFileSync(join(directory, "a.cf"), "grüße\n");
  expect(world.readFile(join(directory, "a.cf"))).toEqual({ ok: true, text: "grüße\n" });
  expect(world.readFile("/proc/self/status")).toMatchObject({ ok: true, text: expect.stringContaining("Pid:") });
});

test("returns an error without blocking for a special, oversized or missing file", () => {
  const pipe = join(directory, "pipe");
  spawnSync("mkfifo", [pipe]);
  const large = join(directory, "large");
  writeFileSync(large, "");
  truncateSync(large, 17 * 1024 * 1024);
  expect(world.readFile(pipe)).toEqual({ ok: false, error: expect.stringContaining("not a regular file") });
  expect(world.readFile("/dev/zero")).toEqual({ ok: false, error: expect.stringContaining("not a regular file") });
  expect(world.readFile(directory)).toEqual({ ok: false, error: expect.stringContaining("not a regular file") });
  expect(world.readFile(large)).toEqual({
    ok: false,
    error: expect.stringContaining("17 MiB it is larger than the limit of 16 MiB"),
  });
  expect(world.readFile(join(directory, "absent"))).toEqual({ ok: false, error: "no such file" });
});

test("reports a path's kind, its size and whether it is executable", () => {
  writeFileSync(join(directory, "b"), "12345", { mode: 0o644 });
  expect(world.fileStatus(join(directory, "b"))).toEqual({ kind: "file", sizeBytes: 5, executable: false });
  expect(world.fileStatus("/bin/sh")).toMatchObject({ kind: "file", executable: true });
  expect(world.fileStatus(directory)).toMatchObject({ kind: "directory" });
  expect(world.fileStatus("/dev/null")).toMatchObject({ kind: "other" });
  expect(world.fileStatus(join(directory, "absent"))).toBeUndefined();
});

test("runs each command once, with or without a shell, and reports its exit code and output", () => {
  expect(world.runCommand?.("/bin/echo one 'two three' \"$HOME\"", "noshell")).toEqual({
    ok: true,
    exitCode: 0,
    output: "one two three $HOME\n",
  });
  const both = "echo one; echo two >&2; echo three; exit 3";
  expect(world.runCommand?.(both, "useshell")).toEqual({ ok: false, exitCode: 3, output: "one\ntwo\nthree\n" });
  expect(world.runCommand?.(both, "useshell", "stdout")?.output).toBe("one\nthree\n");
  expect(world.runCommand?.(both, "useshell", "stderr")?.output).toBe("two\n");
  expect(world.runCommand?.("/no/such/command", "noshell")).toEqual({ ok: false, output: "" });
  const count = `echo x >> ${join(directory, "runs")}; wc -l < ${join(directory, "runs")}`;
  expect([1, 2].map(() => world.runCommand?.(count, "useshell").output.trim())).toEqual(["1", "1"]);
});

test("reports file details, link targets, digests and directory entries", () => {
  writeFileSync(join(directory, "c"), "berth");
  symlinkSync("c", join(directory, "link"));
  expect(world.fileDetails?.(join(directory, "c"))).toMatchObject({ sizeBytes: 5, links: 1 });
  expect(world.fileDetails?.(join(directory, "link"))?.link).toEqual({ text: "c", target: join(directory, "c") });
  expect(world.digest?.("md5", { file: join(directory, "link") })).toBe(world.digest?.("md5", { text: "berth" }));
  expect(world.folderNames?.(directory)).toContain("link");
  for (const path of [join(directory, "absent"), "a\0b"]) {
    expect([world.fileDetails?.(path), world.folderNames?.(path), world.fileStatus(path)]).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
    expect(world.digest?.("md5", { file: path })).toBeUndefined();
  }
});

test("looks up environment variables and names in the hosts file", () => {
  expect(world.environmentVariable?.("BERTH_TEST")).toBe("seen");
  expect(world.environmentVariable?.("BERTH_OTHER")).toBeUndefined();
  expect(world.resolveHost?.("localhost")).toMatch(/^(127\.0\.0\.1|::1)$/);
  expect(world.resolveHost?.("no.such.host.invalid")).toBeUndefined();
});

test("reads a policy from a pipe only once, and only if the caller allows that pipe", () => {
  const pipe = join(directory, "policy-pipe");
  spawnSync("mkfifo", [pipe]);
  const pipeWorld = createPolicyWorld({}, [pipe]);
  const writer = spawn("sh", ["-c", `echo "bundle agent main {}" > ${pipe}`]);
  expect(pipeWorld.readFile(pipe)).toEqual({ ok: true, text: "bundle agent main {}\n" });
  expect(pipeWorld.readFile(pipe)).toMatchObject({ ok: true });
  expect(world.readFile(pipe)).toEqual({ ok: false, error: expect.stringContaining("not a regular file") });
  writer.unref();
});
