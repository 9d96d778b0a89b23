import { existsSync } from "node:fs";

/** npx works only in a checkout; elsewhere it would look for a package named `berth`. */
export const ownName: string = existsSync(new URL("../../../package-lock.json", import.meta.url))
  ? "npx berth"
  : "berth";
