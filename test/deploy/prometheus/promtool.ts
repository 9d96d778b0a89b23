import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const cache = fileURLToPath(new URL("../../../node_modules/.cache/prometheus", import.meta.url));

/** Where promtool is, or would be. `npm run monitoring` takes it out of Debian's package, whose installation would start a server. */
export function findPromtool(): string {
  if (existsSync("/usr/bin/promtool")) return "/usr/bin/promtool";
  const unpacked = join(cache, "usr/bin/promtool");
  if (!existsSync(unpacked) && process.env.BERTH_MONITORING === "yes") {
    mkdirSync(cache, { recursive: true });
    const fetch = "apt-get download prometheus || { apt-get update && apt-get download prometheus; }";
    const unpack = "dpkg-deb --fsys-tarfile prometheus_*.deb | tar x ./usr/bin/promtool && rm prometheus_*.deb";
    execFileSync("sh", ["-c", `${fetch} && ${unpack}`], { cwd: cache, stdio: "pipe" });
  }
  return unpacked;
}
