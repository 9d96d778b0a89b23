import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";

async function expectCaught(options: readonly string[]): Promise<void> {
  const main = fileURLToPath(new URL("main.ts", import.meta.url));
  const [status] = await once(spawn(process.execPath, [main, ...options], { stdio: "inherit" }), "close");
  expect(status, "the exit status of `npm run mutation`, whose output is above").toBe(0);
}

it("catches 90% of the mechanical mutants of the record, start, replica and stop code", { timeout: 7_200_000 }, () =>
  expectCaught(process.env.MUTATION_OPTIONS?.match(/\S+/g) ?? []),
);

it("catches every mutant of the volumes' safety rules", { timeout: 3_600_000 }, () => expectCaught(["--rules"]));
