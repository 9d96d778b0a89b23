import "./temporary-directory.ts";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildDebianPackage } from "../../support/debian-package.ts";
import { checkout } from "./checkout.ts";
import { type PrerequisiteName, unmet } from "./prerequisites.ts";
import { suites } from "./suites.ts";

const installers: readonly PrerequisiteName[] = ["systemd-host", "docker", "vm-image", "dpkg"];

/**
 * Refreshes the bundle, without which agents start slowly, and builds the package if one of the suites installs it.
 * `TEST_PACKAGE` tells child processes that this is done; it is empty if there is no package.
 */
export function buildOnce(names: readonly string[]): void {
  if (process.env.TEST_PACKAGE !== undefined || names.every((name) => name === "unit")) return;
  const needs = names.flatMap((name) => suites[name]?.needs ?? []);
  if (installers.some((need) => needs.includes(need) && unmet([need, "dpkg"]) === undefined)) {
    const directory = mkdtempSync(join(tmpdir(), "berth-package-"));
    process.on("exit", () => rmSync(directory, { recursive: true, force: true }));
    // Packing refreshes the bundle too.
    process.env.TEST_PACKAGE = buildDebianPackage(directory);
  } else {
    execFileSync(process.execPath, [join(checkout, "packages/cli/build/bundle.ts")], { stdio: "inherit" });
    process.env.TEST_PACKAGE = "";
  }
}
