import { describe, expect, test } from "vitest";
import {
  bodyAttributesOf,
  bodyTypes,
  controlAttributesOf,
  controlTypes,
  promiseAttributesOf,
  promiseTypes,
} from "../../src/language/language-names.ts";
import { errorCodes, evaluate } from "../evaluation-support.ts";

/** Pairs of a policy that cf-promises 3.21.0 rejects and the most similar one that it accepts. */
const values: readonly [wrong: string, right: string, code: string][] = [
  ['body delete d { dirlinks => "all"; }', 'body delete d { dirlinks => "keep"; }', "POLICY_UNKNOWN_OPTION"],
  ['body contain c { exec_timeout => "4000"; }', 'body contain c { exec_timeout => "3600"; }', "POLICY_OUT_OF_RANGE"],
  ['body contain c { exec_timeout => "ten"; }', "body contain c { exec_timeout => 10; }", "POLICY_TYPE_MISMATCH"],
  ['body contain c { chdir => "tmp"; }', 'body contain c { chdir => "$(tmp)"; }', "POLICY_OUT_OF_RANGE"],
  ['body perms p { mode => "9999"; }', 'body perms p { mode => "u=rwx,g-w"; }', "POLICY_OUT_OF_RANGE"],
  [
    'body classes c { promise_kept => { "a b" }; }',
    'body classes c { promise_kept => { "a_b" }; }',
    "POLICY_OUT_OF_RANGE",
  ],
  [
    'body classes c { kept_returncodes => { "one" }; }',
    'body classes c { kept_returncodes => { "1" }; }',
    "POLICY_OUT_OF_RANGE",
  ],
  [
    'body process_count c { match_range => "1"; }',
    'body process_count c { match_range => irange("1", "2"); }',
    "POLICY_TYPE_MISMATCH",
  ],
  [
    'body process_count c { match_range => "1,-2"; }',
    'body process_count c { match_range => "1,2"; }',
    "POLICY_OUT_OF_RANGE",
  ],
  [
    'body monitor control { forgetrate => "2"; }',
    'body monitor control { forgetrate => "0.2"; }',
    "POLICY_OUT_OF_RANGE",
  ],
  ["body control common(a) {}", "body common control {}", "POLICY_UNKNOWN_BODY_TYPE"],
  ["body common control(a) {}", "body common control {}", "POLICY_CONTROL_PARAMETERS"],
  [
    'bundle agent b { files: "/x" repository => "x"; }',
    'bundle agent b { files: "/x" repository => "/x"; }',
    "POLICY_OUT_OF_RANGE",
  ],
  [
    'bundle agent b { reports: "1" handle => "h"; "2" handle => "h"; }',
    'bundle agent b { reports: "1" handle => "h"; linux:: "2" handle => "h"; }',
    "POLICY_DUPLICATE_HANDLE",
  ],
  [
    'body common control { require_comments => "true"; }\nbundle agent b { reports: "1"; }',
    'body common control { require_comments => "true"; }\nbundle agent b { reports: "1" comment => "c"; }',
    "POLICY_COMMENT_MISSING",
  ],
  [`bundle agent ${"b".repeat(1024)} {}`, `bundle agent ${"b".repeat(1023)} {}`, "POLICY_NAME_TOO_LONG"],
];

describe("attribute value validation", () => {
  test.each(values)("rejects %s but accepts %s (%s)", (wrong, right, code) => {
    const codesOf = (text: string) => errorCodes(evaluate(`bundle agent main {}\n${text}`));
    // Berth never applies these bodies, so their values are for CFEngine to refuse.
    const isApplied = !/^body (?!control |common |agent |file |action |classes |environment_)/.test(wrong);
    expect(codesOf(wrong)).toEqual(isApplied ? [code] : []);
    expect(evaluate(`bundle agent main {}\n${wrong}`).diagnostics).toContainEqual(expect.objectContaining({ code }));
    expect(codesOf(right)).toEqual([]);
  });
});

test("every attribute has a one-sentence description", () => {
  const tables = [
    ...promiseTypes.map(promiseAttributesOf),
    ...bodyTypes.map(bodyAttributesOf),
    ...controlTypes.map(controlAttributesOf),
  ];
  const rows = tables.flatMap((table) => [...(table ?? [])]);
  expect(rows.length).toBeGreaterThan(400);
  expect(rows.filter(([, { doc }]) => !/^[A-Za-z].{3,}\.$/.test(doc)).map(([name]) => name)).toEqual([]);
});
