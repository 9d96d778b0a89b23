import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { serveExampleFleet } from "../../manual/example-fleet.ts";
import { exitOnHelp } from "../../repo/script-help.ts";
import { Browser, browserProblem } from "../../support/browser/browser.ts";
import { servePage } from "./page-server.ts";

exitOnHelp(`Usage: npm run picture
Takes the README's screenshot of the status page, for the example fleet of test/manual/example-fleet.ts.`);

const file = fileURLToPath(new URL("../../../docs/status-page.png", import.meta.url));

const problem = browserProblem();
if (problem !== undefined) throw new TypeError(problem);
const directory = mkdtempSync(join(tmpdir(), "berth-picture-"));
const fleet = await serveExampleFleet(directory);
const server = await servePage(() => fleet.socketPath);
const browser = await Browser.open({ width: 1280, height: 834 });
try {
  await browser.go(server.url);
  await browser.until("document.getAnimations().length === 0");
  writeFileSync(file, await browser.picture());
  process.stdout.write(`${file}\n`);
} finally {
  await browser.close();
  await server.close();
  await fleet.close();
  rmSync(directory, { recursive: true });
}
