import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { buildBundle } from "../../build/bundle.ts";

it("bundles the SOCKS client, and gives the lease thread none of the chunks of the commands", async () => {
  const dist = join(testDirectory(), "dist");
  expect(await buildBundle(dist)).toBe(true);
  expect(readFileSync(join(dist, "sbom.cdx.json"), "utf8")).toContain("socks-proxy-agent");
  expect(readFileSync(join(dist, "lease-thread.mjs"), "utf8")).not.toMatch(/^import .*"\.\//m);
});
