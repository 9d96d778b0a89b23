import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";

it("catches 90% of the mechanical mutants of the record, start, replica and stop code", {
  timeout: 7_200_000,
}, async () => {
  const main = fileURLToPath(new URL("main.ts", import.meta.url));
  const options = process.env.MUTATION_OPTIONS?.match(/\S+/g) ?? [];
  const [status] = await once(spawn(process.execPath, [main, ...options], { stdio: "inherit" }), "close");
  expect(status, "the exit status of `npm run mutation`, whose output is above").toBe(0);
});
