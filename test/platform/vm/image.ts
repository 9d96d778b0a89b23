import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

/** The folder with the image of a host. Debian alone, kept from run to run: making it takes minutes, and nothing of Berth is in it. */
export function debianImage(hypervisor: "kvm" | "xen"): string {
  const directory = `${process.env.BERTH_VM_IMAGE ?? "/var/cache/berth-vm"}${hypervisor === "xen" ? "-xen" : ""}`;
  if (existsSync(join(directory, "root.img"))) return directory;
  process.stderr.write(`making Debian's image in ${directory}, which takes minutes\n`);
  execFileSync(join(import.meta.dirname, "image.sh"), [directory, hypervisor], {
    stdio: ["ignore", "inherit", "inherit"],
  });
  return directory;
}
