import { expect, test } from "vitest";
import { type Lockfile, missingPackages, packagesWithEngines, readLockfile } from "./lockfile.ts";

const remedy = "run `npm run lockfile` after `npm install`";

test("every optional package of every platform is in the lockfile", () => {
  expect(missingPackages(readLockfile()), remedy).toEqual([]);
});

test("no optional package declares engines, for which npm on an older Node would skip it", () => {
  expect(packagesWithEngines(readLockfile()), remedy).toEqual([]);
});

test("the checks detect an incomplete lockfile", () => {
  const lockfile: Lockfile = {
    packages: {
      "node_modules/tool": {
        dev: true,
        optionalDependencies: { "tool-linux-x64": "1.2.3", "tool-darwin-x64": "^1.2.3" },
      },
      "node_modules/tool-linux-x64": { optional: true, engines: { node: ">=22" } },
    },
  };
  expect(missingPackages(lockfile)).toEqual([{ name: "tool-darwin-x64", version: "1.2.3", dev: true }]);
  expect(packagesWithEngines(lockfile)).toEqual(["node_modules/tool-linux-x64"]);
});
