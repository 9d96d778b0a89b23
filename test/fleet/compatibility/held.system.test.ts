import { test } from "vitest";
import { sitePair } from "./site-pair.ts";
import { preparation, stepsFor } from "./steps.ts";

const { run } = sitePair("qcow2");

test("commands treat a guest that has never run as the latest release does", () =>
  run("web", "never run", ["clone db web --down", ...preparation, ...stepsFor("never run")]));

test("commands treat a held guest as the latest release does", async () => {
  await run("db", "running", preparation);
  await run("db", "held", ["hold guest/db --for 1h", ...stepsFor("held")]);
});
