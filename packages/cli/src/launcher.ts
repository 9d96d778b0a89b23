import { fileURLToPath } from "node:url";

/**
 * Path of the `berth` launcher, for starting child processes. This file is at the same directory depth as the bundle,
 * so the relative path works in both.
 */
export const launcher: string = fileURLToPath(new URL("../bin/berth.js", import.meta.url));
