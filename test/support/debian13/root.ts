/** A minimal Debian 13 root file system in the user's cache. Tests mount an overlay on it and never write to it. */
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";

const script = join(import.meta.dirname, "build.sh");

/** Returns the path of the root file system. The path contains a hash of the package list and the build script. */
export function rootWith(packages: readonly string[]): string {
  const version = hash("sha256", [readFileSync(script, "utf8"), ...packages.toSorted()].join("\n")).slice(0, 12);
  return join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "berth", `debian13-${version}`);
}

export function buildRootWith(packages: readonly string[]): void {
  const root = rootWith(packages);
  console.error(`Building Debian 13 in ${root}`);
  mkdirSync(dirname(root), { recursive: true });
  execFileSync(script, [root, ...packages], { stdio: ["ignore", "inherit", "inherit"] });
}
