import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { exitOnHelp } from "../../repo/script-help.ts";
import { Browser, browserProblem } from "../../support/browser/browser.ts";
import { startLiveFleet } from "./live-fleet.ts";
import { servePage } from "./page-server.ts";

exitOnHelp(`Usage: npm run picture
Takes the manual's screenshot of the status page, shortly after a real host has lost power.`);

const file = fileURLToPath(new URL("../../../docs/status-page.png", import.meta.url));
const guestCount = 10;

const problem = browserProblem();
if (problem !== undefined) throw new TypeError(problem);
const fleet = await startLiveFleet(guestCount);
const server = await servePage(() => fleet.socketOf("h1"));
const browser = await Browser.open({ width: 1280, height: 1400 });
try {
  await browser.go(server.url);
  await fleet.losePower("h1");
  await fleet.allRun();
  await browser.until("/Failover/.test(story.textContent) && /All .* running/.test(verdict.textContent)");
  writeFileSync(file, await browser.picture());
  process.stdout.write(`${file}\n`);
} finally {
  await browser.close();
  await server.close();
  await fleet.down();
}
