import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const checkout = fileURLToPath(new URL("../..", import.meta.url));

export const releases = {
  /** The benchmark compares with these three. */
  first: "26da7e084d488f104e926d78c9a569aaefce6604",
  firstPackage: "500fbbe4637b3fed58c432c0df14d2ee9e552cd8",
  stopTable: "e1c77372b6880bbfb396d4598777ede59b241098",
  /** The last release in which a change makes every host work on every guest. The benchmark's targets refer to it. */
  beforeChangeCosts: "a6eb01e578941fa4b772313bafa87de0d1cf8928",
  /** The newest release that this one refuses. */
  outdated: "a6eb01e578941fa4b772313bafa87de0d1cf8928",
  latest: "3eb495c57473ba024e872870d2e01827a605ef75",
} as const;

const directoryOf = (commit: string) => join(tmpdir(), `berth-released-${commit.slice(0, 10)}-${process.getuid?.()}`);

/** The directories of two releases, once `npm run test:setup -- upgrade` has installed them. */
export const outdatedCheckout = directoryOf(releases.outdated);
export const latestCheckout = directoryOf(releases.latest);

export function releasedCommitProblem(): string | undefined {
  const { first } = releases;
  const { status } = spawnSync("git", ["-C", checkout, "cat-file", "-e", `${first}^{commit}`]);
  return status === 0 ? undefined : `needs git and the history back to ${first.slice(0, 7)} (git fetch --unshallow)`;
}

/** Installs a release unless it is there. @returns its directory */
export function installReleasedCheckout(commit: string = releases.first): string {
  const directory = directoryOf(commit);
  if (!existsSync(directory)) withCheckout(commit, ["--omit=dev"], (draft) => renameSync(draft, directory));
  return directory;
}

/** The Debian package of a release, once `npm run test:setup` has built it for a suite that needs it. */
export const packageOf = (commit: string) => `${directoryOf(commit)}.deb`;

export function buildReleasedPackage(commit: string): void {
  withCheckout(commit, [], (cwd) => {
    const env = { ...process.env, DEB_COMPRESS: "-Znone" };
    renameSync(execFileSync("deploy/deb.sh", [cwd], { cwd, env, encoding: "utf8" }).trim(), packageOf(commit));
  });
}

function withCheckout(commit: string, npmOptions: readonly string[], use: (directory: string) => void): void {
  const draft = mkdtempSync(join(tmpdir(), "berth-released-"));
  try {
    const archive = execFileSync("git", ["-C", checkout, "archive", commit], { maxBuffer: 1 << 28 });
    execFileSync("tar", ["-x", "-C", draft], { input: archive });
    execFileSync("npm", ["ci", ...npmOptions, "--prefer-offline", "--no-audit", "--no-fund"], { cwd: draft });
    use(draft);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}
