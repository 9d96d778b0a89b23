/** cockpit-page.ts DIRECTORY: builds the Cockpit package. deploy/deb.sh installs it as /usr/share/cockpit/berth. */
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { rolldown } from "rolldown";
import { writeSbom } from "./sbom.ts";

const checkout = join(import.meta.dirname, "../../..");
const page = join(checkout, "packages/cockpit/page");
const directory = resolve(process.argv[2] ?? "cockpit");

const bundle = await rolldown({
  cwd: checkout,
  input: { berth: join(page, "main.ts") },
  platform: "browser",
  logLevel: "warn",
});
const { output } = await bundle.write({ dir: directory, format: "esm", minify: true });
await bundle.close();
writeSbom(checkout, output[0].moduleIds, directory);

for (const name of ["index.html", "manifest.json"]) copyFileSync(join(page, name), join(directory, name));
const concatenated = {
  "berth.css": [
    "packages/agent/src/api/page/status-page.css",
    "node_modules/@xterm/xterm/css/xterm.css",
    "packages/cockpit/page/cockpit.css",
  ],
  "licenses.txt": ["@xterm/xterm/LICENSE", "@novnc/novnc/LICENSE.txt", "@novnc/novnc/vendor/pako/LICENSE"].map(
    (name) => `node_modules/${name}`,
  ),
};
for (const [name, parts] of Object.entries(concatenated))
  writeFileSync(join(directory, name), parts.map((part) => readFileSync(join(checkout, part), "utf8")).join("\n"));
