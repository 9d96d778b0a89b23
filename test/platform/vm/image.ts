import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

const script = join(import.meta.dirname, "image.sh");

export type DebianRelease = "bookworm" | "trixie";

/** The image contains only Debian and is kept until its script changes, because a build takes minutes. */
export function debianImage(hypervisor: "kvm" | "xen", release: DebianRelease = "bookworm"): string {
  const version = hash("sha256", readFileSync(script)).slice(0, 12);
  const directory = join(process.env.BERTH_VM_IMAGE ?? "/var/cache/berth-vm", `${hypervisor}-${release}-${version}`);
  if (existsSync(join(directory, "root.img"))) return directory;
  process.stderr.write(`making Debian's image in ${directory}, which takes minutes\n`);
  execFileSync(script, [directory, hypervisor, release], { stdio: ["ignore", "inherit", "inherit"] });
  return directory;
}
