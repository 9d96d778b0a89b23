import { spawnSync } from "node:child_process";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { exitOnHelp } from "../script-help.ts";
import { missingPackages, obstacleTo, prerequisites, taggedPrerequisites, unmet } from "./prerequisites.ts";
import { filesIn } from "./schedule.ts";
import { requireSuites, selectors, suiteList, suites, tiers } from "./suites.ts";

exitOnHelp(`Usage: npm run test:setup -- [--strict] [SUITE...]
Installs the prerequisites of the three tiers and of the named suites. It skips and reports suites that cannot run on
this machine. With --strict, any missing prerequisite is an error.

${suiteList(selectors)}`);

const args = process.argv.slice(2);
const names = [...Object.keys(tiers), ...args.filter((arg) => arg !== "--strict")];
requireSuites(names, "test:setup");

const groups = [
  ...[...new Set(filesIn(names).map(({ suite }) => suite))].map((name) => ({
    title: `the suite ${name}`,
    needs: suites[name]?.needs ?? [],
  })),
  ...taggedPrerequisites.map((name) => ({ title: `tests tagged ${name}`, needs: [name] })),
];
const wanted = groups.flatMap(({ needs }) => (needs.some(obstacleTo) ? [] : needs));

installPackages([...new Set(wanted.flatMap(missingPackages))]);
for (const name of new Set(wanted)) {
  const { download } = prerequisites[name];
  if (download !== undefined && !existsSync(download.path())) download.fetch();
}

for (const { title, needs } of groups) {
  const problem = unmet(needs);
  if (problem === undefined) continue;
  console.error(`Cannot run ${title}: ${problem}`);
  if (args.includes("--strict")) process.exitCode = 1;
}

function installPackages(packages: readonly string[]): void {
  if (packages.length === 0) return;
  const command = `apt-get update -q && apt-get install -y -q --no-install-recommends ${packages.join(" ")}`;
  if (process.getuid?.() !== 0 || !existsSync("/usr/bin/apt-get")) {
    console.error(`Some tests need Debian packages. To install them, run as root: ${command}`);
    return;
  }
  console.error(`Installing ${packages.join(" ")}`);
  // Keep the packages from starting their daemons, which would add bridges and firewall rules to this machine. The
  // tests start their own.
  const policy = "/usr/sbin/policy-rc.d";
  const isOurs = !existsSync(policy);
  if (isOurs) writeFileSync(policy, "#!/bin/sh\nexit 101\n", { mode: 0o755 });
  // Ctrl-C stops apt-get, but this process must survive to remove policy-rc.d.
  process.on("SIGINT", () => {});
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  const { status } = spawnSync("sh", ["-c", command], { stdio: ["ignore", "ignore", "inherit"], env });
  if (isOurs) rmSync(policy);
  if (status === 0) return;
  console.error(`Installation failed. To see why, run: ${command}`);
  process.exit(1);
}
