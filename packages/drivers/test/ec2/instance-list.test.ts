import { expect, onTestFinished, test, vi } from "vitest";
import type { CloudClient } from "../../src/ec2/cloud-client.ts";
import { guestTag, InstanceList } from "../../src/ec2/instance-list.ts";

test("hides a terminated instance only for as long as the instance lists can lag", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const listed = [{ InstanceId: "i-1", State: { Name: "running" }, Tags: [{ Key: guestTag, Value: "seed/web" }] }];
  const client = { instances: async () => listed } as unknown as CloudClient;
  const list = new InstanceList({ client }, { seed: "seed" });
  list.recordTerminated("i-1");
  vi.advanceTimersByTime(299_000);
  expect(await list.of("web")).toEqual([]);
  vi.advanceTimersByTime(2_000);
  expect(await list.of("web")).toEqual(listed);
});
