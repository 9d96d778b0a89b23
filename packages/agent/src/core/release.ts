import manifest from "../../package.json" with { type: "json" };
import { commit } from "./commit.ts";

/** Berth's version, followed by the commit if the build embedded one (`0.2.0+26da7e084d`). */
export const release: string = commit === "" ? manifest.version : `${manifest.version}+${commit}`;
