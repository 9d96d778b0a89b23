import { beforeAll, expect, test } from "vitest";
import { type FaultName, faults } from "./faults.ts";
import { failuresOf, interruptAll, rehearseAll, summaryOf } from "./matrix.ts";
import type { Rehearsal } from "./rehearse.ts";

const rehearsals: Rehearsal[] = [];

beforeAll(async () => {
  for (const each of await rehearseAll()) {
    if (each instanceof Error) throw each;
    rehearsals.push(each);
  }
}, 600_000);

test.each(Object.keys(faults) as FaultName[])(
  "every command ends complete or undone after the fault %s at any of its steps",
  { timeout: 1_800_000 },
  async (fault) => {
    const results = [];
    for await (const some of interruptAll(rehearsals, fault)) results.push(...some);
    console.log(`${fault}: ${summaryOf(results)}`);
    expect(results).not.toEqual([]);
    expect(failuresOf(results)).toEqual([]);
  },
);
