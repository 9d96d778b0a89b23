import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const cache = fileURLToPath(new URL("../../../../node_modules/.cache/prometheus", import.meta.url));

export function findPromtool(): string {
  return existsSync("/usr/bin/promtool") ? "/usr/bin/promtool" : join(cache, "usr/bin/promtool");
}

export function unpackPromtool(): void {
  mkdirSync(cache, { recursive: true });
  const fetch = "apt-get download prometheus || { apt-get update && apt-get download prometheus; }";
  const unpack = "dpkg-deb --fsys-tarfile prometheus_*.deb | tar x ./usr/bin/promtool && rm prometheus_*.deb";
  execFileSync("sh", ["-c", `${fetch} && ${unpack}`], { cwd: cache, stdio: "pipe" });
}
