import manifest from "../../package.json" with { type: "json" };
import { commit } from "./commit.ts";

/** Release of Berth: its version, and the commit where one was built in (`0.2.0+26da7e084d`). */
export const release: string = commit === "" ? manifest.version : `${manifest.version}+${commit}`;
