/** The bundler inlines the contents of the style sheet and the script here (packages/cli/build). */
import { readFileSync } from "node:fs";

const read = (name: string): string => readFileSync(new URL(name, import.meta.url), "utf8");

export const pageStyle: string = read("./status-page.css");
export const pageScript: string = read("./status-script.js");
