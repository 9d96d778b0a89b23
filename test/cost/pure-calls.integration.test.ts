import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { checkCounts } from "./counts.ts";

test("a guest adds no more calls to an evaluation and to the status page than is committed", async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [
    fileURLToPath(new URL("./pure-calls.ts", import.meta.url)),
  ]);
  const { evaluation, page } = JSON.parse(stdout);
  expect(Math.min(evaluation, page)).toBeGreaterThan(0);
  checkCounts({ "evaluation: calls per guest": evaluation, "status page: calls per guest": page });
});
