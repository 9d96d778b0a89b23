import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { ApiFleet, waitMs } from "../../../../test/support/api-fleet.ts";
import { exchange } from "./api-contract.ts";

const fleet = new ApiFleet();
const modules = fileURLToPath(new URL("../../../../node_modules", import.meta.url));
const generator = fileURLToPath(new URL("bin/cli.js", import.meta.resolve("openapi-typescript/package.json")));

async function run(cwd: string, file: string, ...args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(file, args, { cwd, timeout: waitMs }).catch((error) => {
    throw new Error(`${error.message}${error.stdout}`);
  });
  return stdout;
}

/** Returns the directory of a program that has compiled against the generated types. */
async function compileClient(name: string, ...flags: readonly string[]): Promise<string> {
  const directory = join(fleet.directory, name);
  mkdirSync(directory);
  symlinkSync(modules, join(directory, "node_modules"));
  copyFileSync(new URL("client-program.ts.txt", import.meta.url), join(directory, "client.ts"));
  const { text } = await exchange(fleet.socketPath("h1"), { method: "get", path: "/v1/openapi.json" });
  const compilerOptions = {
    strict: true,
    noEmit: true,
    module: "nodenext",
    types: ["node"],
    allowImportingTsExtensions: true,
  };
  writeFileSync(join(directory, "openapi.json"), text);
  writeFileSync(join(directory, "package.json"), JSON.stringify({ type: "module" }));
  writeFileSync(join(directory, "tsconfig.json"), JSON.stringify({ compilerOptions, files: ["client.ts"] }));
  await run(directory, process.execPath, generator, "openapi.json", "--output", "api.ts", ...flags);
  await run(directory, join(modules, ".bin/tsc"));
  return directory;
}

beforeAll(async () => {
  await fleet.found("h1");
  await fleet.push("h1", "bundle agent main { }");
}, 2 * waitMs);

afterAll(() => fleet.stop());

it("a generated client compiles, creates a guest, follows its job and deletes it", {
  timeout: 3 * waitMs,
}, async () => {
  const directory = await compileClient("plain");
  const output = await run(directory, process.execPath, "client.ts", fleet.socketPath("h1"), fleet.token("h1"));
  expect(output).toBe("new web1: done\nrunning: web1\ndelete web1: done\nrunning: nothing\ndrain: 0 guests\n");
});

it("the client also compiles with markers for read-only fields", { timeout: 2 * waitMs }, async () => {
  await expect(compileClient("marked", "--read-write-markers")).resolves.toContain("marked");
});
