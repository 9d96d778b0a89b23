import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { expect, onTestFinished, test, vi } from "vitest";
import { statusItem } from "../../../packages/agent/src/status/views/status-item.ts";
import { sum } from "../../bench/plateau.ts";
import { ProcessFleet } from "../../bench/process-fleet.ts";
import { buildSlowDisk } from "../../chaos/slow-disk.ts";
import { testDirectory } from "../../support/test-directory.ts";

const guests = 12;

test("three agents whose syncs take a second fail over without repeating work, and name the slow voters", {
  timeout: 300_000,
  tags: ["gcc"],
}, async ({ annotate }) => {
  const directory = testDirectory();
  const delayFile = join(directory, "sync-delay-ms");
  vi.stubEnv("LD_PRELOAD", buildSlowDisk(directory, delayFile, directory));
  onTestFinished(() => void vi.unstubAllEnvs());
  await using fleet = await ProcessFleet.start(directory, 2, { running: guests });
  await fleet.adopt(guests);
  await fleet.untilRecordsNamed();
  const [victim] = fleet.hosts.splice(1, 1);
  const prepares = async () =>
    sum((await Promise.all(fleet.hosts.map((host) => host.work()))).map((work) => work.prepares));
  const [preparesBefore, lostBefore] = [await prepares(), fleet.leasesLost];

  writeFileSync(delayFile, "1000");
  const beganMs = performance.now();
  await victim?.stop();
  const status = async () => statusItem(await agentClient({ socketPath: fleet.firstSocket }).snapshot(), []);
  const findings = async () => (await status()).findings;
  await expect
    .poll(findings, { timeout: 60_000, interval: 500 })
    .toContainEqual(
      expect.objectContaining({ code: "SLOW_VOTERS", level: "today", headline: "The voters h1 and h3 answer slowly" }),
    );
  await fleet.untilAllRun(guests, 90_000);

  const [seconds, sent] = [(performance.now() - beganMs) / 1000, (await prepares()) - preparesBefore];
  await annotate(`The failover took ${seconds.toFixed(1)} s and ${sent} PREPAREs to each voter.`);
  expect(sent).toBeLessThanOrEqual(15);
  expect(fleet.leasesLost).toBe(lostBefore);
});
