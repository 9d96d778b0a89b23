import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { checkout } from "./setup/checkout.ts";
import { listFiles } from "./tidy/source-file.ts";

it("ShellCheck has no warning for the deployed scripts, the files that they source, or CI's", {
  tags: "shellcheck",
}, () => {
  const scripts = listFiles(checkout, join(checkout, "deploy")).filter((path) =>
    /^#!.*\b(ba)?sh\b/.test(readFileSync(join(checkout, path), "utf8")),
  );
  expect(scripts).toContain("deploy/set-up.sh");
  const options = ["--external-sources", "--check-sourced", "--severity=warning", "--format=gcc"];
  const result = spawnSync("shellcheck", [...options, ".ci/run", ...scripts], { cwd: checkout, encoding: "utf8" });
  expect(result.stdout + result.stderr).toBe("");
  expect(result.status).toBe(0);
});
