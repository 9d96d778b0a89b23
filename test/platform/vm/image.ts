import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

/** The image contains only Debian and is kept between runs, because a build takes minutes. */
export function debianImage(hypervisor: "kvm" | "xen"): string {
  const directory = `${process.env.BERTH_VM_IMAGE ?? "/var/cache/berth-vm"}${hypervisor === "xen" ? "-xen" : ""}`;
  if (existsSync(join(directory, "root.img"))) return directory;
  process.stderr.write(`making Debian's image in ${directory}, which takes minutes\n`);
  execFileSync(join(import.meta.dirname, "image.sh"), [directory, hypervisor], {
    stdio: ["ignore", "inherit", "inherit"],
  });
  return directory;
}
