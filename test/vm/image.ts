import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

/** The folder with the image of a host. Debian alone, kept from run to run: making it takes minutes, and nothing of Berth is in it. */
export function debianImage(hypervisor: "kvm" | "xen"): string {
  const folder = `${process.env.BERTH_VM_IMAGE ?? "/var/cache/berth-vm"}${hypervisor === "xen" ? "-xen" : ""}`;
  if (existsSync(join(folder, "root.img"))) return folder;
  process.stderr.write(`making Debian's image in ${folder}, which takes minutes\n`);
  execFileSync(join(import.meta.dirname, "image.sh"), [folder, hypervisor], {
    stdio: ["ignore", "inherit", "inherit"],
  });
  return folder;
}
