import { expect, test } from "vitest";
import { Random } from "../../../../test/support/random.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { evaluatePolicy } from "../../src/index.ts";
import { CfAgent } from "../differential/cf-agent.ts";
import { comparedFunctions, policyOfCalls, randomCall } from "../differential/function-calls.ts";
import { plainFacts, realWorld } from "../differential/plain-host.ts";

/** Set `BERTH_SEED` to generate other arguments. */
const seed = Number(process.env.BERTH_SEED ?? 1);
const callsOfEach = 3;
const callsInPolicy = 50;

function evaluate(text: string) {
  return evaluatePolicy({ entryFile: "p.cf", text, facts: plainFacts, world: realWorld });
}

function ourReports(text: string): readonly string[] {
  return evaluate(text).reports.map((report) => report.split("\n", 1)[0] ?? "");
}

test("functions return the same results as in cf-agent for random strings, lists and data containers", {
  tags: "cfengine",
}, async () => {
  const random = new Random(seed);
  const calls = Array.from({ length: callsOfEach * comparedFunctions.length }, (_, index) =>
    randomCall(random, comparedFunctions[index % comparedFunctions.length] ?? "", index),
  )
    // cf-agent and Berth define different numbers of classes.
    .filter(({ text }) => !text.startsWith('countclassesmatching(".*"'))
    .filter((call) => evaluate(policyOfCalls([call])).diagnostics.every(({ severity }) => severity !== "error"));
  expect(calls.length).toBeGreaterThan(comparedFunctions.length * 2);
  const agent = await CfAgent.prepare(testDirectory());
  for (let from = 0; from < calls.length; from += callsInPolicy) {
    const some = calls.slice(from, from + callsInPolicy);
    const policy = policyOfCalls(some);
    const callList = some.map(({ text, report }) => `${/\d+/.exec(report)?.[0]}: ${text}`).join("\n");
    // Berth deliberately omits the partial characters that cf-agent leaves when truncating.
    const theirs = (await agent.reportsOf(policy)).map((report) => report.replaceAll("\uFFFD", ""));
    expect(ourReports(policy), `BERTH_SEED=${seed}\n${callList}`).toEqual(theirs);
  }
});
