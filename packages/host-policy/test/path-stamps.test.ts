import { symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { expect, it } from "vitest";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import { stampOfStatus, statPath } from "../src/path-stamps.ts";
import { stampOf } from "../src/watched-world.ts";

const directory = suiteDirectory();
const at = (name: string) => join(directory, name);

it("gives the same stamp from a probe as from a direct stat, so that an unchanged policy is not reevaluated", async () => {
  writeFileSync(at("file"), "text");
  writeFileSync(at("old"), "");
  utimesSync(at("old"), new Date(-1_500), new Date(-1_500));
  symlinkSync("file", at("link"));
  for (const path of [directory, relative(".", at("file")), ...["file", "old", "link", "gone"].map(at)])
    expect(stampOfStatus(await statPath(path)), path).toBe(stampOf(path));
});
