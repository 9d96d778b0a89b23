import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { buildBundle } from "../../build/bundle.ts";

it("bundles the SOCKS client, because a release has no installed packages", async () => {
  const dist = join(testDirectory(), "dist");
  expect(await buildBundle(dist)).toBe(true);
  expect(readFileSync(join(dist, "sbom.cdx.json"), "utf8")).toContain("socks-proxy-agent");
});
