import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, vi } from "vitest";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import { diskHost, statPaths } from "../src/index.ts";
import { parseMounts } from "../src/mounts.ts";

const directory = suiteDirectory();

it("inspects files on NFS with a stat that cannot bypass the cache", async () => {
  const refusal = `case "$*" in *--cached=*) echo "stat: unrecognized option '--cached=never'" >&2; exit 1;; esac`;
  writeFileSync(join(directory, "stat"), `#!/bin/sh\n${refusal}\nexec /usr/bin/stat "$@"\n`, { mode: 0o755 });
  vi.stubEnv("PATH", `${directory}:${process.env.PATH}`);
  const mounts = parseMounts(`1 0 8:0 / / rw - ext4 /dev/sda rw\n2 1 8:1 / ${directory} rw - nfs4 nas:/vm rw`);
  const statuses = await statPaths([join(directory, "gone"), join(directory, "stat")], { ...diskHost(), mounts });
  expect([...statuses.values()].map(({ is }) => is)).toEqual(["missing", "present"]);
});
