import { writeFileSync } from "node:fs";
import { getPriority } from "node:os";
import { join } from "node:path";
import { loadPolicy } from "@berth/host-policy/policy-load";
import { keepThread, takeThread } from "@berth/host-policy/policy-worker";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { editInWorker } from "../../src/jobs/policy-edits/edit-worker.ts";
import { fleetPolicy } from "./fleet-policy.ts";

const settings = { heapMib: 64, priority: getPriority() };

test("the thread that has edited a large policy also evaluates it, and then ends", async () => {
  const stateDir = testDirectory();
  const config = { ...defaultConfig, stateDir, policyPath: join(stateDir, "site.cf") };
  const guest = { name: "a", type: "test", state: "running", resources: { env_memory: "65536" } };
  writeFileSync(config.policyPath, `${fleetPolicy([guest])}${"# padding\n".repeat(20_000)}`);
  const request = { command: "set a", config, guest: "a", edit: { kind: "resize", cpus: 2 } } as const;
  expect(await editInWorker(request, { claims: async () => [] })).toMatchObject({ isUnchanged: false });
  const thread = await takeThread(settings);
  expect(thread.heapMib).toBeGreaterThan(settings.heapMib);
  keepThread(thread);
  const responses: unknown[] = [];
  thread.worker.on("message", (response) => responses.push(response));
  const { promises } = await loadPolicy({ files: [], config, othersWait: true });
  expect(promises).toMatchObject([{ name: "a" }]);
  expect(responses).toHaveLength(1);
  expect(thread.worker.threadId).toBe(-1);
});

test("a request does not wait for a busy thread, nor get one whose heap is too small", async () => {
  const [first, second] = [await takeThread(settings), await takeThread(settings)];
  expect(second.worker).not.toBe(first.worker);
  keepThread(first);
  const larger = await takeThread({ ...settings, heapMib: 128 });
  onTestFinished(async () => void (await Promise.all([second, larger].map(({ worker }) => worker.terminate()))));
  expect(larger.heapMib).toBe(128);
  expect(first.worker.threadId).toBe(-1);
});
