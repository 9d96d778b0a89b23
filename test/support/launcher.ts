import { join } from "node:path";

export { launcher } from "../../packages/cli/src/launcher.ts";

/** Returns the path of the `berth` command in another checkout or in an installed release. */
export const launcherIn = (root: string): string => join(root, "packages/cli/bin/berth.js");
