import { fileURLToPath } from "node:url";

/** This file is at the same directory depth as the bundle, so the relative path works in both. */
export const launcher: string = fileURLToPath(new URL("../bin/berth.js", import.meta.url));
