import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { linuxGuestImage } from "../../support/linux-guest/guest.ts";

const script = join(import.meta.dirname, "image.sh");

/** A suite that uses this directory must declare the need `watchdog-machine`. */
export function watchdogImage(): string {
  return join(dirname(linuxGuestImage()), `watchdog-${hash("sha256", readFileSync(script)).slice(0, 12)}`);
}

export function buildWatchdogImage(): void {
  mkdirSync(dirname(watchdogImage()), { recursive: true });
  execFileSync(script, [watchdogImage()], { stdio: ["ignore", "inherit", "inherit"] });
}
