// @module-tag exclusive
import { test } from "vitest";
import { sitePair } from "./site-pair.ts";
import { preparation, stepsFor } from "./steps.ts";

const { run } = sitePair("qcow2");

test("commands treat a stopped guest as the latest release does", async () => {
  await run("db", "running", preparation);
  await run("db", "stopped", ["stop db", ...stepsFor("stopped")]);
});
