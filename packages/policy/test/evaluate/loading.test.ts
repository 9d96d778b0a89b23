import { describe, expect, test } from "vitest";
import { brief, errorCodes, evaluate, facts } from "../evaluation-support.ts";

const main = (reports: string, more = "") => `${more} bundle agent main { reports: ${reports} }`;
const json = (value: unknown) => JSON.stringify(value);

describe("augments", () => {
  const def = {
    vars: { net: "br0", racks: ["a", "b"], size: { small: { cpus: 2 } }, os: "$(sys.os)!" },
    variables: { "site:owner.name": { value: "ops", tags: ["who"] }, plain: { value: "p" } },
    classes: {
      by_text: ["any::"],
      by_pattern: ["lin[a-z]+"],
      not_here: ["nosuch::"],
      detailed: { class_expressions: ["linux.any::"] },
    },
    inputs: ["more.cf"],
  };

  test("define variables in the bundle def, and classes by expression and by pattern", () => {
    const text = main(`"$(def.net) $(def.racks) $(def.size[small][cpus]) $(def.os) $(site:owner.name) $(def.plain)";
      by_text.by_pattern.detailed.!not_here:: "classes";`);
    expect(evaluate(text, { "/policy/def.json": json(def) }).reports).toEqual([
      "br0 a 2 linux! ops p",
      "br0 b 2 linux! ops p",
      "classes",
    ]);
  });

  test("provide inputs through def.augments_inputs", () => {
    const text = main('"$(more.v)";', "body common control { inputs => { @(def.augments_inputs) }; }");
    const files = {
      "/policy/def.json": json(def),
      "/policy/more.cf": 'bundle common more { vars: "v" string => "V"; }',
    };
    expect(evaluate(text, files).reports).toEqual(["V"]);
  });

  test("are overridden by the policy's own definition, unless that is conditional on isvariable", () => {
    const text = main(
      '"$(def.a) $(def.b)";',
      'bundle common def { vars: "a" string => "policy"; "b" string => "policy", if => not(isvariable("b")); }',
    );
    expect(evaluate(text, { "/policy/def.json": json({ vars: { a: "json", b: "json" } }) }).reports).toEqual([
      "policy json",
    ]);
  });

  test("can include further files, where the last wins and a missing file causes a warning", () => {
    const first = { vars: { a: "1" }, augments: ["$(sys.policy_entry_dirname)/b.json", "/nosuch.json"] };
    const files = { "/policy/def.json": json(first), "/policy/b.json": json({ vars: { a: "2" } }) };
    const { reports, diagnostics } = evaluate(main('"$(def.a)";'), files);
    expect(reports).toEqual(["2"]);
    expect(brief(diagnostics)).toEqual(["warning POLICY_AUGMENTS 1:1"]);
  });

  test("are read from def_preferred.json in preference to def.json", () => {
    const files = {
      "/policy/def.json": json({ vars: { a: "old" } }),
      "/policy/def_preferred.json": json({ vars: { a: "new" } }),
    };
    expect(evaluate(main('"$(def.a)";'), files).reports).toEqual(["new"]);
  });

  test("report invalid JSON as an error with its position", () => {
    const { diagnostics } = evaluate(main('"r";'), { "/policy/def.json": '{\n  "vars": { "a" "b" }\n}' });
    expect(diagnostics).toMatchObject([
      { severity: "error", position: { file: "/policy/def.json", line: 2, column: 17 } },
    ]);
  });

  test("give host-specific data precedence, and put its classes in the namespace data", () => {
    const host = {
      variables: { rack: { value: "7" }, "default:def.net": { value: "br7" } },
      classes: { images: ["any::"], other: ["linux::"] },
    };
    const files = { "/policy/def.json": json(def), [`${facts.workDir}/data/host_specific.json`]: json(host) };
    const text = main('"$(data:variables.rack) $(def.net)"; data:images:: "images"; images|data:other:: "not here";');
    const { reports, sources } = evaluate(text, files);
    expect(reports).toEqual(["7 br7", "images"]);
    expect([...sources.keys()]).toEqual(["/policy/p.cf", "/policy/def.json"]);
  });
});

describe("inputs", () => {
  const control = (more: string) => `body common control { bundlesequence => { "main" }; ${more} }`;

  test("warns about an input with an undefined variable and loads the others", () => {
    const files = { "/policy/a.cf": 'bundle common a { vars: "v" string => "V"; }' };
    const { reports, diagnostics } = evaluate(main('"$(a.v)";', control('inputs => { "$(no.such)", "a.cf" };')), files);
    expect(reports).toEqual(["V"]);
    expect(diagnostics).toMatchObject([{ severity: "warning", message: expect.stringContaining("$(no.such)") }]);
  });

  test("tolerates missing inputs and bundles with ignore_missing_inputs and ignore_missing_bundles", () => {
    const text = `body common control { inputs => { "no.cf" }; ignore_missing_inputs => "true"; ignore_missing_bundles => "yes";
      bundlesequence => { "gone", "main" }; } bundle agent main { reports: "r"; }`;
    const { reports, diagnostics } = evaluate(text);
    expect(reports).toEqual(["r"]);
    expect(diagnostics).toMatchObject([{ severity: "warning", code: "POLICY_UNDEFINED_BUNDLE" }]);
  });

  test("finds inputs through sys.libdir and sys.local_libdir", () => {
    const files = { "/policy/lib/s.cf": 'bundle common s { vars: "v" string => "$(this.promise_dirname)"; }' };
    const inputs = (name: string) => main('"$(s.v)";', control(`inputs => { "${name}/s.cf" };`));
    expect(evaluate(inputs("$(sys.libdir)"), files).reports).toEqual(["/policy/lib"]);
    expect(evaluate(inputs("$(sys.local_libdir)"), files).reports).toEqual(["/policy/lib"]);
  });
});

test("a policy with a relative entry file sees its absolute path", () => {
  const text = main('"$(this.promise_dirname) $(sys.policy_entry_filename)";');
  const { reports } = evaluate(text, {}, { entryFile: "./p.cf", workingDirectory: "/srv/policy" });
  expect(reports).toEqual(["/srv/policy /srv/policy/p.cf"]);
});

describe("a file that may be part of a policy", () => {
  const library =
    'bundle agent make(x) { files: "$(x)" perms => nobody_knows; methods: "m" usebundle => elsewhere; site_type: "x" a => "b"; }';

  test("needs no entry point, and has no errors for undefined names", () => {
    expect(errorCodes(evaluate(library, {}, { options: { mayBePart: true } }))).toEqual([]);
    expect(errorCodes(evaluate(library))).toEqual(["POLICY_NO_BUNDLESEQUENCE", "POLICY_UNKNOWN_PROMISE_TYPE"]);
  });

  test("must define every body that it uses if it has a body common control", () => {
    const withControl = `body common control { bundlesequence => { "gone" }; } ${library}`;
    expect(errorCodes(evaluate(withControl, {}, { options: { mayBePart: true } }))).toEqual(["POLICY_UNDEFINED_BODY"]);
  });

  test("is rejected for an undefined body of a guest in main, or for a misspelled promise type", () => {
    const guest =
      'bundle agent main { guest_environments: "g" environment_host => "any", environment_resources => smal; }';
    expect(errorCodes(evaluate(guest, {}, { options: { mayBePart: true } }))).toEqual(["POLICY_UNDEFINED_BODY"]);
    const typo = 'bundle agent main { guest_enviroments: "g" environment_host => "any"; }';
    expect(errorCodes(evaluate(typo, {}, { options: { mayBePart: true } }))).toEqual(["POLICY_UNKNOWN_PROMISE_TYPE"]);
  });
});

test("exposes the attributes of control bodies as variables", () => {
  const text = main(
    '"$(control_common.version)";',
    'body common control { bundlesequence => { "main" }; version => "7"; }',
  );
  expect(evaluate(text).reports).toEqual(["7"]);
});
