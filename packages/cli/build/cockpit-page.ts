/** cockpit-page.ts DIRECTORY: builds the Cockpit package. deploy/deb.sh installs it as /usr/share/cockpit/berth. */

import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { assetFiles, componentStyles, pageStyle } from "@berth/agent/api/page/page-assets";
import { guestCommands } from "@berth/agent/commands/command-table";
import { newGuestDefaults } from "@berth/agent/commands/new/new-guest-request";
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
  // The command table itself needs Node, so the page gets only its facts.
  transform: {
    define: {
      commandRights: JSON.stringify(Object.fromEntries([...guestCommands].map(([kind, { right }]) => [kind, right]))),
      newGuestDefaults: JSON.stringify(newGuestDefaults),
    },
  },
});
const { output } = await bundle.write({ dir: directory, format: "esm", minify: true });
await bundle.close();

const read = (path: string) => readFileSync(join(checkout, path), "utf8");
const write = (name: string, parts: readonly string[]) => writeFileSync(join(directory, name), parts.join("\n"));

for (const name of ["index.html", "manifest.json"]) copyFileSync(join(page, name), join(directory, name));
write("berth.css", [
  pageStyle,
  componentStyles("CodeBlock", "Form", "ModalBox"),
  ...["node_modules/@xterm/xterm/css/xterm.css", "packages/cockpit/page/cockpit.css"].map(read),
]);
const licenses = ["@xterm/xterm/LICENSE", "@novnc/novnc/LICENSE.txt", "@novnc/novnc/vendor/pako/LICENSE"];
write(
  "licenses.txt",
  licenses.map((name) => read(`node_modules/${name}`)),
);
writeSbom(checkout, [...output[0].moduleIds, ...assetFiles], directory);
