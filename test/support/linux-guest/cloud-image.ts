import { join } from "node:path";
import { cachedBuild } from "../cached-build.ts";

/** A suite that uses the image must declare the need `cloud-image`. */
export const { path: cloudImage, build: buildCloudImage } = cachedBuild(
  "cloud-*.qcow2",
  join(import.meta.dirname, "cloud-image.sh"),
);
