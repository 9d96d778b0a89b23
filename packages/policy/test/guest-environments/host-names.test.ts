/** Returns a policy with the given `environment_host`, which may be a host name or address instead of a class. */
import { describe, expect, test } from "vitest";
import { brief, errorCodes, evaluate, facts as plainFacts } from "../evaluation-support.ts";

const guest = (host: string) => `bundle agent main { guest_environments: "g" environment_host => "${host}"; }`;

describe("host names in environment_host", () => {
  test.each([
    ["kvm-01.dc1.example.com", "kvm_01_dc1_example_com", true],
    ["KVM-01.dc1.Example.com.", "kvm_01_dc1_example_com", true],
    ["other.example.com", "other_example_com", false],
    ["10.1.2.3", "10_1_2_3", true],
    ["10.1.2.4|10.1.2.3", "10_1_2_4|10_1_2_3", true],
    ["!(kvm-01.dc1.example.com)", "!(kvm_01_dc1_example_com)", false],
    ["10.1.2.4", "10_1_2_4", false],
    ["fd00:aa::5", "fd00_aa__5", true],
  ])("converts %s to its class, with a warning", (host, hostClass, hostHolds) => {
    const { promises, diagnostics } = evaluate(guest(host));
    expect(promises).toMatchObject([{ hostClass, hostHolds }]);
    expect(diagnostics).toMatchObject([{ severity: "warning", code: "GUEST_HOST_BY_NAME", hint: hostClass }]);
  });

  test("recognizes a host name in this host's own domain", () => {
    const facts = { ...plainFacts, hostName: "a1.rack.plant", fqdn: "a1.rack.plant" };
    expect(evaluate(guest("a1.rack.plant"), {}, { facts }).promises).toMatchObject([
      { hostClass: "a1_rack_plant", hostHolds: true },
    ]);
  });

  test("warns about this host's name with an unknown domain", () => {
    expect(evaluate(guest("kvm_01.plant")).diagnostics).toMatchObject([{ code: "GUEST_HOST_BY_NAME", hint: "kvm_01" }]);
  });

  test.each(["kvm_01.linux", "rack.local.!old", "linux.any", "rack_a.old", "linux.!windows", "a.b.c"])(
    "leaves the class expression %s unchanged",
    (host) => {
      const { promises, diagnostics } = evaluate(guest(host));
      expect(promises).toMatchObject([{ hostClass: host }]);
      expect(diagnostics).toEqual([]);
    },
  );
});

test("warns about guest names that differ only in Unicode normalization", () => {
  const text = `bundle agent main { guest_environments: "l\u00e4den" environment_host => "any"; "la\u0308den" environment_host => "any"; }`;
  expect(brief(evaluate(text).diagnostics)).toEqual(["warning GUEST_NAMES_ALIKE 1:76"]);
});

test("reports an exhausted character budget at the promise that builds a huge list", () => {
  const text = `bundle agent main {
vars: "all" slist => expandrange("g[0-19999]", 1); "long" string => join(",", all);
"names" slist => maplist("$(this)$(long)", all); }`;
  const evaluation = evaluate(text);
  expect(errorCodes(evaluation)).toEqual(["POLICY_EVALUATION_TOO_LONG"]);
  expect(evaluation.diagnostics[0]?.position.line).toBe(3);
});
