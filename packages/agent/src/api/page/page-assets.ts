/**
 * The page's style sheet and script, served unchanged. The bundler inlines their contents here (packages/cli/build).
 */
import { readFileSync } from "node:fs";

const read = (name: string): string => readFileSync(new URL(name, import.meta.url), "utf8");

export const pageStyle: string = read("./status-page.css");
export const pageScript: string = read("./status-page.js");
