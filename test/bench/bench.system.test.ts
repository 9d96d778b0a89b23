import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";

const main = fileURLToPath(new URL("./main.ts", import.meta.url));

test.each([
  ["host", /guests that do not run after one pass over 200 +0 +0.00/],
  ["installed", /CPU time of berth status +2.2 x node +\d/],
  ["views", /the status page, .* 3 x node +\d/],
  ["readiness", /readiness checks, 3 guests, 1 blocked/],
  ["fleet --case backups", /CPU time of the increment +0.25 x borg +\d/],
  ["fleet --case backup-count", /memory with 5 backups of 3 guests +1.3 x without +\d/],
  ["fleet --case backup-memory", /backup-writer +\| +\d/],
  ["fleet --case claim", /berth, a claim\*\* \| \d/],
  ["scale --case change-cost --case page-cost", /imported guest among 9.*\d x release.*status page.*\d x release/s],
  ["scale --case idle-growth", /idle agent's CPU time, 40 guests: [\d.]+ against/],
  ["scale --case load", /idle agent with sampling, 6 guests: [\d.]+ against.*berth top, 6 guests: [\d.]+ against/s],
  ["scale --case lan-loss", /failover: finished after .* began \d+ ballots.* synced \d+ times/],
  ["scale --case mass-start --case simulated", /violations \| 0 +\| 0.00.*\d PREPAREs per guest/s],
])("the part %s of the benchmark runs at a tiny size", { timeout: 300_000 }, async (part, expected) => {
  const { stdout } = await promisify(execFile)(process.execPath, [main, "--tiny", "--only", ...part.split(" ")]);
  expect(stdout).toMatch(expected);
});
