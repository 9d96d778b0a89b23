import { join } from "node:path";
import { cachedBuild } from "../../support/cached-build.ts";

/** A suite that uses this directory must declare the need `ova`. */
export const { path: ovaFiles, build: buildOva } = cachedBuild("ova-*", join(import.meta.dirname, "ova.sh"));
