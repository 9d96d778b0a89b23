import { execFileSync } from "node:child_process";
import { join } from "node:path";

export const checkout = join(import.meta.dirname, "../../..");

export function git(...args: readonly string[]): string {
  return execFileSync("git", args, { cwd: checkout, encoding: "utf8", maxBuffer: 1 << 26, stdio: "pipe" }).trim();
}
