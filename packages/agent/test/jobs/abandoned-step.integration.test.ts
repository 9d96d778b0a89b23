import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { jobPath } from "../../src/jobs/engine/job-files.ts";
import { DaemonFleet } from "../daemon/daemon-fleet.ts";
import { builtGuest } from "../daemon/daemon-guests.ts";

test("a stored job whose task ran on a host of release 0.3.0 fails, and says what to repeat", async () => {
  await using fleet = await DaemonFleet.start({ hosts: 1, guests: [builtGuest("web0")] });
  await fleet.stopAgent("h1");
  const ballot = { round: 0, host: "h1" };
  const job = {
    ...ballot,
    version: 1,
    id: randomUUID(),
    guests: ["web0"],
    steps: [{ kind: "create-snapshot", task: { kind: "create-snapshot", name: "before" } }],
    command: "snapshot create web0 before",
    operator: "ann",
    origin: "h1",
    createdMs: Date.now(),
    afterPolicy: 0,
    taskHost: "h2",
    serial: 2,
    phase: "forward",
    at: 0,
    hasBegun: true,
    log: [],
  };
  writeFileSync(jobPath(fleet.host("h1").config.stateDir, job.id), JSON.stringify({ job, promised: ballot }));
  await fleet.startAgent("h1");
  await expect
    .poll(() => fleet.snapshot("h1").jobs, { timeout: 30_000 })
    .toMatchObject([
      { state: "failed", reason: expect.stringContaining("repeat `berth snapshot create web0 before`") },
    ]);
});
