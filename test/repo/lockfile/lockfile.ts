/**
 * Detects two problems in package-lock.json.
 *
 * A registry mirror may lack the optional packages of other platforms. `npm install` then drops them from the lockfile,
 * and `npm ci` fails on those platforms.
 *
 * Debian's npm 9 skips an optional package whose `engines` the system's older Node does not satisfy, although Berth
 * runs on its own bundled Node. Optional packages are therefore locked without `engines`.
 */
import { readFileSync } from "node:fs";

export interface LockedPackage {
  version?: string;
  optional?: boolean;
  dev?: boolean;
  os?: readonly string[];
  cpu?: readonly string[];
  engines?: Readonly<Record<string, string>>;
  optionalDependencies?: Readonly<Record<string, string>>;
}

export interface Lockfile {
  packages: Record<string, LockedPackage>;
}

export const lockfilePath = new URL("../../../package-lock.json", import.meta.url);

export function readLockfile(): Lockfile {
  return JSON.parse(readFileSync(lockfilePath, "utf8")) as Lockfile;
}

export interface MissingPackage {
  readonly name: string;
  readonly version: string;
  readonly dev: boolean;
}

export function missingPackages({ packages }: Lockfile): readonly MissingPackage[] {
  const locked = new Set(Object.keys(packages).map((path) => path.slice(path.lastIndexOf("node_modules/") + 13)));
  return Object.values(packages).flatMap((dependent) =>
    Object.entries(dependent.optionalDependencies ?? {}).flatMap(([name, range]) =>
      locked.has(name) ? [] : [{ name, version: range.replace(/^[\^~]/, ""), dev: dependent.dev === true }],
    ),
  );
}

/** Paths of optional packages whose `engines` would make an older npm leave them out. */
export function packagesWithEngines({ packages }: Lockfile): readonly string[] {
  return Object.entries(packages).flatMap(([path, { optional, engines }]) =>
    optional === true && engines !== undefined ? [path] : [],
  );
}
