import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";

it("starts listening on the available address, and adds the missing one when it returns", async () => {
  const host = fileURLToPath(new URL("missing-address-host.ts", import.meta.url));
  const { stdout } = await promisify(execFile)("unshare", ["--net", process.execPath, host], { timeout: 30_000 });
  expect(stdout.split("\n").filter((line) => /^(\/ip4|address-missing)/.test(line))).toEqual([
    "address-missing",
    "/ip4/127.0.0.1/tcp/7946",
    "/ip4/127.0.0.1/tcp/7946 /ip4/192.0.2.7/tcp/7946",
  ]);
});
