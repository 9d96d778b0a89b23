/** The bundler replaces this module with the values of `pageStyleGzip` and `pageScript` (packages/cli/build). */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { gzipSync } from "node:zlib";

const { resolve } = createRequire(import.meta.url);

/** The files that were read. */
export const assetFiles: string[] = [];

function read(name: string): string {
  assetFiles.push(resolve(name));
  return readFileSync(resolve(name), "utf8");
}

const patternFly = (name: string) => read(`@patternfly/patternfly/${name}.css`);

export function componentStyles(...names: readonly string[]): string {
  return names
    .map((name) => patternFly(`components/${name}/${name.replace(/\B[A-Z]/g, "-$&").toLowerCase()}`))
    .join("");
}

export const pageStyle: string = [
  "/* Includes PatternFly, Copyright Red Hat, Inc., under the MIT license. */",
  // The rest of this file is fonts and icons, which a self-contained page cannot load, and the variables.
  patternFly("patternfly-base").split("@font-face")[0],
  patternFly("base/patternfly-variables"),
  componentStyles("Alert", "Button", "Card", "DescriptionList", "FormControl", "Label", "Progress", "Table", "Title"),
  read("./status-page.css"),
].join("\n");

/** In base64. Compressed, the style sheet takes an eighth of the agent's memory that its text would. */
export const pageStyleGzip: string = gzipSync(pageStyle).toString("base64");
export const pageScript: string = read("./status-script.js");
