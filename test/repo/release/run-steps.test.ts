import { existsSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { testDirectory } from "../../support/test-directory.ts";
import { Results } from "./results.ts";
import { runSteps, type Step } from "./run-steps.ts";

const step = (name: string, script: string, more: Partial<Step> = {}): Step => ({
  name,
  script,
  digest: "a",
  isAlone: true,
  ...more,
});

function setUp() {
  const directory = testDirectory();
  const results = new Results(directory);
  const run = (steps: readonly Step[], signal = new AbortController().signal) =>
    runSteps(
      results.pending(steps).map((each) => ({ ...each, script: `cd ${directory}; ${each.script}` })),
      { results, signal, mayStart: () => true, print: () => {} },
    );
  return { directory, results, run, read: (name: string) => readFileSync(`${directory}/${name}`, "utf8") };
}

it("continues after a failure, repeats only what has not passed, and still shows the failure", async () => {
  const { results, run, read } = setUp();
  const steps = [step("flaky", "cat runs"), step("steady", "echo once >> runs", { seed: 7 })];
  expect(results.table(steps)).toContain("| flaky | not run |");
  for (const _ of [1, 2]) await run(steps);
  expect(results.table(steps)).toMatch(/flaky \| FAILED, then passed .*\n\| steady \| passed \| \d+ \| 7 /);
  expect(read("runs")).toBe("once\n");
  expect(read("flaky/2.log")).toBe("once\n");
});

it("repeats the steps whose inputs have changed, beginning with the last failure", async () => {
  const { results, run } = setUp();
  const steps = [step("good", "true"), step("bad", "false")];
  await run(steps);
  expect(results.pending(steps.map((each) => ({ ...each, digest: "b" }))).map(({ name }) => name)).toEqual([
    "bad",
    "good",
  ]);
});

it.each([
  ["there is no /dev/kvm", 0, "not verified"],
  ["there is no /dev/kvm", 1, "FAILED"],
  ["not installed: bindfs", 0, "FAILED"],
])("reports a skip for '%s' with exit status %i as %s", async (reason, status, outcome) => {
  const { results, run } = setUp();
  const steps = [step("one", `echo 'Skipped 1 in a.test.ts: ${reason}'; exit ${status}`)];
  await run(steps);
  expect(results.table(steps)).toContain(`| one | ${outcome}: ${reason} |`);
});

it("runs two steps at once, but none beside a step that must be alone", async () => {
  const events: string[] = [];
  const steps = ["a", "b", "c", "alone", "d"].map((name) => step(name, "true", { isAlone: name === "alone" }));
  const print = (line: string) => events.push(line.includes("passed") ? "end" : "start");
  await runSteps(steps, { ...setUp(), signal: new AbortController().signal, mayStart: () => true, print });
  expect(events.join(" ")).toBe("start start end start end end start end start end");
});

it("stops a running step without a verdict, and starts no other", async () => {
  const { directory, results, run } = setUp();
  const steps = [step("long", "touch began; sleep 600"), step("next", "true")];
  const deadline = new AbortController();
  const running = run(steps, deadline.signal);
  await expect.poll(() => existsSync(`${directory}/began`)).toBe(true);
  deadline.abort();
  await running;
  expect(results.table(steps)).toMatch(/long \| stopped .*next \| not run .*\n2 not run$/s);
});
