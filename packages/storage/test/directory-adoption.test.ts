import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { DirectoryVolumes } from "../src/volumes/directory-volumes.ts";

test("an adoption marks a volume, but replaces no mark, not even a damaged one", async () => {
  const path = testDirectory();
  const volumes = new DirectoryVolumes({ type: "dir", path });
  writeFileSync(`${path}/.damaged.owner`, "{");
  for (const fleet of ["first", "second"])
    for (const name of ["old", "damaged"]) await volumes.adopt(name, { fleet, pool: "main" });
  expect(await volumes.marks("old")).toEqual([{ fleet: "first", pool: "main" }]);
  expect(await volumes.marks("damaged")).toEqual([]);
});
