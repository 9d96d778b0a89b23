/** As observed with cf-agent 3.21, a missing bundle matters only if evaluation reaches its call. */
import { describe, expect, test } from "vitest";
import { errorCodes, evaluate } from "../evaluation-support.ts";

const optional = 'body common control { bundlesequence => { "main" }; ignore_missing_bundles => "true"; }';
const service = 'body service_method m { service_bundle => gone("a"); }';
const policy = (promises: string, rest = "") => `bundle agent main { ${promises} reports: "done"; } ${rest}`;

describe("a bundle that is never reached", () => {
  test.each([
    ['methods:\n rack9::\n "x" usebundle => gone;', ""],
    ['methods:\n rack9::\n "x" usebundle => other:gone("a");', ""],
    ['methods:\n rack9::\n "gone";', ""],
    ['methods: "x" usebundle => "gone", if => "rack9";', ""],
    ['methods: "x" usebundle => gone("a"), unless => "any";', ""],
    ['vars: "b" slist => bundlesmatching("default:zz.*"); methods: "x" usebundle => $(b);', ""],
    ["", 'bundle agent unused { methods: "x" usebundle => gone; }'],
    ['files: "/tmp/f" edit_line => gone("a");', ""],
    ['services:\n rack9::\n "s" service_method => m;', service],
    ['methods:\n rack9::\n "x" usebundle => one;', "bundle agent one(p) { }"],
  ])("may be undefined without an error: %j %s", (promises, rest) => {
    const evaluation = evaluate(policy(promises, rest));
    expect([errorCodes(evaluation), evaluation.reports]).toEqual([[], ["done"]]);
  });
});

describe.each([
  ['methods: "x" usebundle => gone;', ""],
  ['methods: "x" usebundle => gone("a");', ""],
  ['methods: "x" usebundle => gone($(unknown));', ""],
  ['methods: "x" usebundle => "gone";', ""],
  ['methods: "gone";', ""],
  ['vars: "b" string => "gone"; methods: "x" usebundle => $(b)("a");', ""],
  ['services: "s" service_method => m;', service],
])("a missing bundle that is reached: %j", (promises, rest) => {
  const findings = (text: string) =>
    evaluate(text).diagnostics.filter(({ code }) => code === "POLICY_UNDEFINED_BUNDLE");

  test("causes exactly one error", () => {
    expect(findings(policy(promises, rest))).toMatchObject([{ severity: "error" }]);
  });

  test("causes one warning about its guests with ignore_missing_bundles", () => {
    const message = expect.stringContaining("any guests in it are not promised");
    expect(findings(policy(promises, rest + optional))).toMatchObject([{ severity: "warning", message }]);
  });
});

test("a bundle that is reached without its arguments is an error", () => {
  const text = policy('methods: "x" usebundle => one;', "bundle agent one(p) { }");
  expect(errorCodes(evaluate(text))).toEqual(["POLICY_WRONG_ARGUMENT_COUNT"]);
});

test("reports a bundle name that stays unresolved", () => {
  const { diagnostics } = evaluate(policy('methods: "x" usebundle => $(unknown);'));
  expect(diagnostics.map(({ code }) => code)).toContain("POLICY_UNDEFINED_BUNDLE");
});
