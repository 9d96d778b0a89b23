import { execFileSync } from "node:child_process";
import { appendFileSync, copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";

const checkout = fileURLToPath(new URL("../..", import.meta.url));

/** Puts an uncompressed package of this checkout into `folder` and returns its path. It copies the runner's, if any. */
export function buildDebianPackage(folder: string): string {
  const built = process.env.TEST_PACKAGE;
  if (built) {
    const copy = join(folder, basename(built));
    copyFileSync(built, copy);
    return copy;
  }
  const env = { ...process.env, DEB_COMPRESS: "-Znone" };
  return execFileSync("deploy/deb.sh", [folder], { cwd: checkout, encoding: "utf8", env }).trim();
}

export interface OtherRelease {
  readonly version: string;
  /** JavaScript that the `berth` command runs before anything else. @default none */
  readonly code?: string;
}

export function otherRelease(from: string, path: string, { version, code = "" }: OtherRelease): void {
  const tree = mkdtempSync(join(tmpdir(), "berth-release-"));
  try {
    execFileSync("dpkg-deb", ["-R", from, tree]);
    const control = join(tree, "DEBIAN/control");
    writeFileSync(control, readFileSync(control, "utf8").replace(/^Version: .*$/m, `Version: ${version}`));
    appendFileSync(join(tree, "usr/lib/berth/package/packages/cli/dist/berth.mjs"), `\n// ${version}\n`);
    const launcher = join(tree, "usr/lib/berth/package/packages/cli/bin/berth.js");
    // The code goes after the launcher's first two lines, which are interpreted by a shell.
    const lines = readFileSync(launcher, "utf8").split("\n");
    writeFileSync(launcher, [...lines.slice(0, 2), code, ...lines.slice(2)].join("\n"));
    execFileSync("dpkg-deb", ["--root-owner-group", "-Znone", "-b", tree, path]);
  } finally {
    rmSync(tree, { recursive: true });
  }
}
