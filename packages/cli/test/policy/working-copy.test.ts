import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { run } from "../support/terminal-double.ts";

test("policy pull tells an unreadable state directory from one without a policy", async () => {
  const directory = testDirectory();
  const [state, config] = [join(directory, "state"), join(directory, "config.yaml")];
  mkdirSync(state);
  writeFileSync(config, `state_dir: ${state}\n`);
  const pull = async () => (await run(["policy", "pull", join(directory, "site"), "--config", config])).stderr;
  expect(await pull()).toContain("no pushed policy");
  for (const path of [directory, config]) chmodSync(path, 0o755);
  chmodSync(state, 0);
  const isRoot = process.getuid?.() === 0;
  if (isRoot) process.seteuid?.(65534);
  try {
    expect(await pull()).toContain(`permission denied for ${state}`);
  } finally {
    if (isRoot) process.seteuid?.(0);
    chmodSync(state, 0o700);
  }
});
