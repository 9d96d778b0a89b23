import { join } from "node:path";
import { cachedBuild } from "../../support/cached-build.ts";

/** A suite that uses this directory must declare the need `watchdog-machine`. */
export const { path: watchdogImage, build: buildWatchdogImage } = cachedBuild(
  "watchdog-*",
  join(import.meta.dirname, "image.sh"),
);
