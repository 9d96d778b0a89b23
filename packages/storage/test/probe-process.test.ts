import { expect, test } from "vitest";
import { runProbe } from "../src/probe-process.ts";
import { probeByCommand } from "../src/store-command.ts";

test("storage does not count as hung because this process stalled for longer than the deadline", async () => {
  const slow = ["sleep", "0.2"] as const;
  const probes = [runProbe("/", slow, 600), probeByCommand({ key: "stall", path: "/", command: slow }, 600)];
  await new Promise(setImmediate);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 900);
  expect(await Promise.all(probes)).toMatchObject([{ stderr: "" }, { is: "responds" }]);
});
