import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { linuxGuestImage } from "./guest.ts";

const script = join(import.meta.dirname, "cloud-image.sh");

/** Returns the image's path. A suite that uses it must declare the need `cloud-image`. */
export function cloudImage(): string {
  return join(dirname(linuxGuestImage()), `cloud-${hash("sha256", readFileSync(script)).slice(0, 12)}.qcow2`);
}

export function buildCloudImage(): void {
  mkdirSync(dirname(cloudImage()), { recursive: true });
  execFileSync(script, [cloudImage()], { stdio: ["ignore", "inherit", "inherit"] });
}
