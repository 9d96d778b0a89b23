import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";

/**
 * A file or directory that a script builds in the cache. A change of the script or its inputs gives it a new path.
 *
 * @param name the file's name, in which `*` stands for the digest
 */
export function cachedBuild(name: string, script: string, ...inputs: string[]) {
  function path(): string {
    const digest = hash("sha256", Buffer.concat([script, ...inputs].map((file) => readFileSync(file)))).slice(0, 12);
    return join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "berth", name.replace("*", digest));
  }
  function build(): void {
    mkdirSync(dirname(path()), { recursive: true });
    execFileSync(script, [path()], { stdio: ["ignore", "inherit", "inherit"] });
  }
  return { path, build };
}
