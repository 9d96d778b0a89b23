/** Classes by outcome, and promise types whose effect on guests is what they define. Observed with cf-agent 3.21.0. */
import { describe, expect, test } from "vitest";
import { brief, evaluate, reportsOf } from "../evaluation-support.ts";

const told = `body classes told(x) { promise_kept => { "$(x)_kept" }; promise_repaired => { "$(x)_repaired" }; repair_failed => { "$(x)_failed" }; }
  body action only_warn { action_policy => "warn"; } bundle agent quiet { vars: "v" string => "v"; } bundle agent loud { reports: "loud"; }`;

describe("methods", () => {
  test("tell by classes that their bundle ran", () => {
    const text =
      'methods: "m" usebundle => quiet, classes => told("m"); reports: m_kept:: "kept"; m_repaired|m_failed:: "no";';
    expect(reportsOf(text, told)).toEqual(["kept"]);
  });

  test("run nothing where they are to warn only", () => {
    const text =
      'methods: "m" usebundle => loud, action => only_warn, classes => told("m"); reports: m_failed:: "failed";';
    expect(reportsOf(text, told)).toEqual(["failed"]);
  });

  test("take the name of a bundle from a variable, with arguments", () => {
    const text = 'vars: "r" slist => { "web", "db" }; methods: "$(r)" usebundle => $(r)("7");';
    const bundles = 'bundle agent web(n) { reports: "web $(n)"; } bundle agent db(n) { reports: "db $(n)"; }';
    expect(reportsOf(text, bundles)).toEqual(["web 7", "db 7"]);
  });

  test("keep texts, lists and containers of a bundle for its next call, but no array elements and no arguments", () => {
    const text = 'methods: "1" usebundle => add("a"); "2" usebundle => add("b"); "3" usebundle => look;';
    const bundles = `bundle agent add(n) { vars: "e[$(n)]" string => "E"; "last" string => "$(n)"; }
      bundle agent look { reports: "$(add.last) $(add.e[b])"; "$(add.e[a]) $(add.n)"; }`;
    expect(reportsOf(text, bundles)).toEqual(["b E", "$(add.e[a]) $(add.n)"]);
  });
});

describe("services", () => {
  test("run the bundle of their method, which sees the service and what is wanted", () => {
    const text = 'services: "sshd" service_policy => "stop", service_method => own;';
    const method = `body service_method own { service_bundle => run("$(this.promiser)", "$(this.service_policy)"); }
      bundle agent run(s, p) { reports: "$(p) $(s)"; }`;
    expect(reportsOf(text, method)).toEqual(["stop sshd"]);
  });

  test("run standard_services otherwise", () => {
    expect(reportsOf('services: "sshd";', 'bundle agent standard_services(s, p) { reports: "$(p) $(s)"; }')).toEqual([
      "start sshd",
    ]);
  });
});

describe("files", () => {
  const text = (attributes: string) =>
    `bundle agent main { files: "/srv/a.img" ${attributes}, classes => told("f"); reports: f_kept:: "kept"; f_repaired|f_failed:: "no"; } ${told}`;

  test.each(['create => "true"', 'content => "bytes"'])("that are as promised are kept: %s", (attributes) => {
    expect(evaluate(text(attributes), { "/srv/a.img": "bytes" }).reports).toEqual(["kept"]);
  });

  test.each([
    ['create => "true"', {}],
    ['content => "other"', { "/srv/a.img": "bytes" }],
    ["edit_line => x", { "/srv/a.img": "bytes" }],
  ])("of which that is not known define nothing: %s", (attributes, files) => {
    expect(evaluate(text(attributes), files).reports).toEqual([]);
  });

  test("that a guest waits for are named at the guest", () => {
    const policy = `bundle agent main {
files: "/srv/a.img" copy_from => x, classes => told("image");
guest_environments:
image_kept::
"g" environment_host => "any";
} ${told}`;
    const { promises, diagnostics } = evaluate(policy);
    expect(promises).toEqual([]);
    expect(brief(diagnostics)).toContain("warning POLICY_OUTCOME_UNKNOWN 5:1");
  });
});

describe("defaults", () => {
  test("give a value where there is none, or where the text matches", () => {
    const text =
      'vars: "a" string => ""; "b" string => "b"; defaults: "a" string => "A", if_match_regex => ""; "b" string => "B", if_match_regex => "x"; "c" string => "C"; reports: "$(a) $(b) $(c)";';
    expect(reportsOf(text)).toEqual(["A b C"]);
  });
});

describe("a variable made longer by itself", () => {
  test("has a value where another promise gives it one", () => {
    const text =
      'vars: "l" slist => { "a" }; "l" slist => { @(l), "b" }; "s" string => "x"; "s" string => "$(s)y"; reports: "$(s) $(l)";';
    expect(reportsOf(text)).toEqual(["xy a", "xy b"]);
  });
});

test("a promise is known by its handle, otherwise by its place", () => {
  expect(reportsOf('reports: "$(this.handle)" handle => "h";\n"$(this.handle)";')).toEqual(["h", "promise_p_cf_3"]);
});

test("a key may hold blanks", () => {
  const text = `vars: "m[build host]" string => "4"; "d" data => '{ "a b": { "c": "5" } }'; reports: "$(m[build host]) $(d[a b][c])";`;
  expect(reportsOf(text)).toEqual(["4 5"]);
});

test("what an @if keeps may replace an attribute that stands outside of it", () => {
  const text =
    'bundle agent main { guest_environments: "g" environment_host => "any", environment_resources => r; }\nbody environment_resources r {\nenv_cpus => "1";\n@if minimum_version(3.12)\nenv_cpus => "2";\n@endif\n}';
  const { promises, diagnostics } = evaluate(text);
  expect(diagnostics).toEqual([]);
  expect(promises).toMatchObject([{ resources: { cpus: 2 } }]);
});
