import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";

const root = join(import.meta.dirname, "../..");

it.each([
  [".ci/run", "TEST_DURATIONS"],
  ["deploy/compose.sh", "partition NODE"],
  ["deploy/deb.sh", "DEB_COMPRESS"],
  ["deploy/set-up.sh", "uninstall"],
  ["packages/claims/model/check.sh", "Spin"],
  ["packages/sim/src/main.ts", "npm run sim"],
  ["test/bench/main.ts", "npm run bench"],
  ["test/chaos/main.ts", "npm run chaos"],
  ["test/differential/main.ts", "npm run differential"],
  ["test/fleet/page/picture.ts", "npm run picture"],
  ["test/repo/lockfile/complete.ts", "npm run lockfile"],
  ["test/repo/mutation/main.ts", "npm run mutation"],
  ["test/repo/release/main.ts", "npm run test:release"],
  ["test/repo/setup/install.ts", "npm run test:setup"],
  ["test/repo/setup/run.ts", "npm run test:extended"],
])(
  "%s --help prints its usage and succeeds",
  async (script, expected) => {
    const path = join(root, script);
    const [program, args] = script.endsWith(".ts") ? [process.execPath, [path]] : [path, []];
    const { stdout } = await promisify(execFile)(program, [...args, "--help"], { cwd: root, timeout: 50_000 });
    expect(stdout).toContain(expected);
  },
  60_000,
);
