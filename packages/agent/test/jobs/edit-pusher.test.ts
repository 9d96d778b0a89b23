import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { newestDocument } from "@berth/host-policy/rollout/policy-history";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { EditPusher } from "../../src/jobs/engine/edit-pusher.ts";
import { newJob } from "../../src/jobs/engine/job-schema.ts";
import { fleetPolicy } from "../policy/fleet-policy.ts";

test("the rollout of a job's policy begins as soon as that is signed", async () => {
  const stateDir = testDirectory();
  const config = { ...defaultConfig, stateDir, policyPath: join(stateDir, "site.cf") };
  await makeFleet([{ host: "h1", stateDir, listen: ["/ip4/192.0.2.1/tcp/7946"] }]);
  const guest = { name: "db", type: "test", state: "running", resources: { env_memory: "65536" } };
  writeFileSync(config.policyPath, fleetPolicy([guest]));
  const fleet = { claims: async () => [], rollout: async () => ({ self: "h1", peers: [] }) };
  const found: unknown[] = [];
  const pusher = new EditPusher(config, fleet as never, {
    refresh: () => found.push(newestDocument(stateDir)?.number),
  });
  const steps = [{ kind: "policy", edit: { kind: "resize", cpus: 2 } } as const];
  const origin = { command: "set db", operator: "root", origin: "h1", afterPolicy: 0 };
  await pusher.push(newJob({ id: randomUUID(), guests: ["db"], steps, ...origin }));
  expect(found).toEqual([1]);
});
