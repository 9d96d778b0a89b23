import { expect, it } from "vitest";
import { DiskProbe } from "../../src/pools/disk-probe.ts";

function host() {
  const volumes = Array.from({ length: 50 }, (_, index) => ({ name: `v${index}` }));
  const [dead, busy] = [new Set<string>(), new Set<string>()];
  const reads: string[] = [];
  let nowMs = 0;
  const probe = new DiskProbe<{ name: string }>(
    async ({ name }) => {
      reads.push(name);
      return dead.has(name);
    },
    ({ name }) => !busy.has(name),
  );
  return {
    names: volumes.map(({ name }) => name),
    dead,
    busy,
    probe,
    failed: () => volumes.map(({ name }) => name).filter((name) => probe.hasFailed(name)),
    /** Returns the volumes that were read. */
    async run(seconds: number) {
      for (const endMs = nowMs + 1_000 * seconds; nowMs < endMs; nowMs += 2_000) await probe.pass(volumes, nowMs);
      return reads.splice(0);
    },
  };
}

it("reads one healthy volume every 10 s, and each in its turn", async () => {
  const { run, names } = host();
  expect((await run(500)).toSorted()).toEqual(names.toSorted());
});

it("finds all volumes of a dead disk within one period, and then reads only one of them in each", async () => {
  const { run, names, dead, failed } = host();
  for (const name of names) dead.add(name);
  expect(await run(10)).toHaveLength(50);
  expect(failed()).toEqual(names);
  expect(await run(100)).toHaveLength(10);
});

it("reads a volume at most twice if only one of two disks dies", async () => {
  const { run, names, dead, failed, probe } = host();
  const onDeadDisk = names.filter((_, index) => index % 2 === 0);
  for (const name of onDeadDisk) dead.add(name);
  probe.suspect("v10");
  expect((await run(10)).length).toBeLessThanOrEqual(100);
  expect(failed()).toEqual(onDeadDisk);
  expect(await run(100)).toHaveLength(20);
});

it("does not read the others again when each failed volume leaves its disk", async () => {
  const { run, names, dead, probe } = host();
  for (const name of names) dead.add(name);
  await run(4);
  for (const name of names) probe.suspect(name);
  expect(await run(6)).toEqual([]);
});

it("notices within one period that an error has passed", async () => {
  const { run, names, dead, failed } = host();
  for (const name of names) dead.add(name);
  await run(10);
  dead.clear();
  await run(10);
  expect(failed()).toEqual([]);
});

it("reads a suspect only after the job that changes it", async () => {
  const { run, busy, probe } = host();
  busy.add("v30");
  probe.suspect("v30");
  expect(await run(10)).not.toContain("v30");
  busy.clear();
  expect(await run(2)).toContain("v30");
});
