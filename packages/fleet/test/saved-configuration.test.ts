import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { restoreConfiguration } from "../src/membership/saved-configuration.ts";

test("a configuration that release 0.5.0 has saved in Windows-1252 is installed as UTF-8, also when repeated", async () => {
  const [configFile, text] = [join(testDirectory(), "config.yaml"), "# größer\nweight: 2\n"];
  const saved = [
    { name: "config.yaml", mode: 0o644, isForReference: false, base64: Buffer.from(text, "latin1").toString("base64") },
  ];
  expect(await restoreConfiguration(saved, configFile)).toEqual([]);
  expect(await restoreConfiguration(saved, configFile)).toEqual([]);
  expect(readFileSync(configFile, "utf8")).toBe(text);
});
