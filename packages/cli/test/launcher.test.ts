import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, symlinkSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it, onTestFinished } from "vitest";
import { launcher } from "../../../test/support/launcher.ts";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import { version } from "../src/version.ts";

const olderNode = fileURLToPath(new URL("./support/older-node.cjs", import.meta.url));
const directory = suiteDirectory();

/** The bundle's version includes its commit; the sources' version does not. */
const isVersion = expect.stringMatching(
  new RegExp(`^${version.replaceAll(".", "\\.")}(\\+[0-9a-f]{10}(\\.dirty)?)?\n$`),
);

const plainEnvironment = {
  HOME: directory,
  PATH: (process.env.PATH ?? "")
    .split(":")
    .filter((part) => !part.includes("node_modules"))
    .join(":"),
};

function runProcess(command: string, ...args: string[]) {
  const { status, stdout, stderr } = spawnSync(command, args, { encoding: "utf8", env: plainEnvironment });
  return { status, stdout, stderr };
}

describe("the launcher", () => {
  it("runs directly and through a symbolic link", () => {
    const link = join(directory, "berth");
    symlinkSync(launcher, link);
    for (const command of [launcher, link]) {
      expect(runProcess(command, "--version")).toEqual({ status: 0, stdout: isVersion, stderr: "" });
    }
  });

  it("runs under the system's node", () => {
    expect(runProcess("node", launcher, "--version")).toEqual({ status: 0, stdout: isVersion, stderr: "" });
  });

  it("re-executes under a newer node, preserving the arguments and the exit code", () => {
    const { status, stderr } = runProcess(process.execPath, "--require", olderNode, launcher, "chekc", "a b");
    expect(status).toBe(64);
    expect(stderr).toContain("berth: unknown command 'chekc'");
  });

  it("prints a remedy if only an older node is available", () => {
    const lonely = join(directory, "lonely");
    const copy = `import fs from "node:fs"; fs.cpSync(${JSON.stringify(launcher)}, ${JSON.stringify(`${lonely}/a/b/c/berth.mjs`)})`;
    expect(spawnSync(process.execPath, ["--input-type=module", "-e", copy]).status).toBe(0);
    const { status, stderr } = runProcess(process.execPath, "--require", olderNode, `${lonely}/a/b/c/berth.mjs`);
    expect(status).toBe(1);
    expect(stderr).toMatch(/Node 20\.0\.0, and Berth needs Node 24 or newer\.\n {2}Run `npm ci`/);
  });

  it("caches compiled code in the user's cache directory", () => {
    expect(runProcess(launcher, "--version").status).toBe(0);
    expect(readdirSync(join(directory, ".cache", "berth", "compiled"))).toHaveLength(1);
  });

  it("exits quietly if its output pipe is closed", () => {
    const { status, stderr } = runProcess("bash", "-c", `set -o pipefail; ${launcher} completion zsh | head -1`);
    expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  });

  it.each(["SIGTERM", "SIGINT"] as const)(
    "forwards %s to the node that it started, and exits by the same signal",
    async (signal) => {
      const socket = join(directory, `${signal}.sock`);
      // This fake hypervisor never responds, so the command waits until the signal arrives.
      const silent = createServer();
      onTestFinished(() => void silent.close());
      silent.listen(socket);
      const uri = `test=test+unix:///default?socket=${socket}`;
      const child = spawn(process.execPath, ["--require", olderNode, launcher, "get", "guests", "--uri", uri], {
        env: plainEnvironment,
        stdio: "ignore",
      });
      onTestFinished(() => void child.kill("SIGKILL"));
      await once(silent, "connection");
      child.kill(signal);
      expect(await once(child, "exit")).toEqual([null, signal]);
    },
  );
});
