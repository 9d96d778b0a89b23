import type { PromisePlan, Step } from "@berth/planner";
import { expect, test } from "vitest";
import { stepOf } from "../../../../test/support/drivers/contract-host.ts";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { outcomeClasses, reportItem } from "../../src/converge/promise-outcome.ts";

const steps = [
  stepOf({ kind: "resume-domain", domain: "a" }),
  stepOf({ kind: "destroy-domain", domain: "a" }),
] as const;
const item = (differences: Partial<PromisePlan> = {}): PromisePlan => ({
  promise: guestPromise("a"),
  stage: 2,
  goal: "running",
  here: "running",
  from: "paused",
  steps,
  pending: [],
  outcomeWithoutSteps: "kept",
  warnings: [],
  ...differences,
});
const result = (results: readonly ("done" | "failed" | "not-run")[], interrupted = false) => ({
  steps: results.map((one, index) => ({ step: steps[index] as Step, result: one })),
  asked: {},
  waiting: [],
  interrupted,
});
const summarize = (input: Parameters<typeof reportItem>[0]) => {
  const { outcome, reason, failure } = reportItem(input);
  return [outcome, reason, failure?.code];
};

test.each([
  ["a promise with nothing to do is kept", { item: item({ steps: [] }) }, ["kept", "", undefined]],
  [
    "a promise whose steps are all done is repaired",
    { item: item(), result: result(["done", "done"]) },
    ["repaired", "contract", undefined],
  ],
  [
    "a promise with a failed step fails",
    { item: item(), result: { ...result(["failed", "not-run"]), failure: { code: "NOT_FOUND", message: "gone" } } },
    ["failed", "gone", "NOT_FOUND"],
  ],
  [
    "an interrupted promise is skipped",
    { item: item(), result: result(["done", "not-run"], true) },
    ["skipped", "interrupted before all steps were done", undefined],
  ],
  [
    "a promise that cannot be planned fails",
    { item: item({ steps: [], failure: { code: "NO_DEFINITION", message: "no definition" } }) },
    ["failed", "no definition", "NO_DEFINITION"],
  ],
  [
    "a promise that the checker rejects is denied",
    { item: item(), violation: { code: "UNDECLARED", name: "a", message: "a is not promised" } },
    ["denied", "a is not promised", "UNDECLARED"],
  ],
  [
    "a promise is denied if the checker rejects another promise of its plan",
    { item: item(), violation: { code: "UNDECLARED", name: "b", message: "b is not promised" } },
    ["denied", "not performed, since the plan is refused for b: b is not promised", "UNDECLARED"],
  ],
  [
    "a promise with action_policy warn is skipped",
    { item: item({ withheld: "warn" }) },
    ["skipped", "action_policy is warn; would resume a, destroy a", undefined],
  ],
  ["a promise in a dry run is skipped", { item: item() }, ["skipped", "dry run", undefined]],
] as const)("%s", (_, input, expected) => {
  expect(summarize({ ...input, explain: false })).toEqual(expected);
});

test("a promise defines the classes of its own outcome and no others", () => {
  const promise = guestPromise("a", {
    classes: { promise_kept: ["ok"], promise_repaired: ["done", "ok"], repair_failed: ["bad"] },
  });
  expect(
    (["kept", "repaired", "failed", "denied", "skipped"] as const).map((one) => outcomeClasses(promise, one)),
  ).toEqual([["ok"], ["done", "ok"], ["bad"], [], []]);
});
