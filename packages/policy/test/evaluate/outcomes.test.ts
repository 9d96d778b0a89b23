/** The expected results were observed with cf-agent 3.21.0. */
import { describe, expect, test } from "vitest";
import { brief, evaluate, reportsOf } from "../evaluation-support.ts";

const sharedBlocks = `body classes told(x) { promise_kept => { "$(x)_kept" }; promise_repaired => { "$(x)_repaired" }; repair_failed => { "$(x)_failed" }; }
  body action only_warn { action_policy => "warn"; } bundle agent quiet { vars: "v" string => "v"; } bundle agent loud { reports: "loud"; }`;

describe("methods", () => {
  test("define outcome classes after their bundle has run", () => {
    const text =
      'methods: "m" usebundle => quiet, classes => told("m"); reports: m_kept:: "kept"; m_repaired|m_failed:: "no";';
    expect(reportsOf(text, sharedBlocks)).toEqual(["kept"]);
  });

  test("do not run their bundle with action_policy warn, and count as failed", () => {
    const text =
      'methods: "m" usebundle => loud, action => only_warn, classes => told("m"); reports: m_failed:: "failed";';
    expect(reportsOf(text, sharedBlocks)).toEqual(["failed"]);
  });

  test("call a bundle whose name is a variable, with arguments", () => {
    const text = 'vars: "r" slist => { "web", "db" }; methods: "$(r)" usebundle => $(r)("7");';
    const bundles = 'bundle agent web(n) { reports: "web $(n)"; } bundle agent db(n) { reports: "db $(n)"; }';
    expect(reportsOf(text, bundles)).toEqual(["web 7", "db 7"]);
  });

  test("keep a bundle's scalars between calls, but not its array elements or arguments", () => {
    const text = 'methods: "1" usebundle => add("a"); "2" usebundle => add("b"); "3" usebundle => look;';
    const bundles = `bundle agent add(n) { vars: "e[$(n)]" string => "E"; "last" string => "$(n)"; }
      bundle agent look { reports: "$(add.last) $(add.e[b])"; "$(add.e[a]) $(add.n)"; }`;
    expect(reportsOf(text, bundles)).toEqual(["b E", "$(add.e[a]) $(add.n)"]);
  });
});

describe("services", () => {
  test("run the service_bundle of their service_method with the service name and policy", () => {
    const text = 'services: "sshd" service_policy => "stop", service_method => own;';
    const method = `body service_method own { service_bundle => run("$(this.promiser)", "$(this.service_policy)"); }
      bundle agent run(s, p) { reports: "$(p) $(s)"; }`;
    expect(reportsOf(text, method)).toEqual(["stop sshd"]);
  });

  test("run standard_services if they have no service_method", () => {
    expect(reportsOf('services: "sshd";', 'bundle agent standard_services(s, p) { reports: "$(p) $(s)"; }')).toEqual([
      "start sshd",
    ]);
  });
});

describe("files promises", () => {
  const text = (attributes: string) =>
    `bundle agent main { files: "/srv/a.img" ${attributes}, classes => told("f"); reports: f_kept:: "kept"; f_repaired|f_failed:: "no"; } ${sharedBlocks}`;

  test.each(['create => "true"', 'content => "bytes"'])(
    "count as kept if the file already matches: %s",
    (attributes) => {
      expect(evaluate(text(attributes), { "/srv/a.img": "bytes" }).reports).toEqual(["kept"]);
    },
  );

  test.each([
    ['create => "true"', {}],
    ['content => "other"', { "/srv/a.img": "bytes" }],
    ["edit_line => x", { "/srv/a.img": "bytes" }],
  ])("define no outcome class if the outcome is unknown: %s", (attributes, files) => {
    expect(evaluate(text(attributes), files).reports).toEqual([]);
  });

  test("cause a warning at a guest that depends on their unknown outcome", () => {
    const policy = `bundle agent main {
files: "/srv/a.img" copy_from => x, classes => told("image");
guest_environments:
image_kept::
"g" environment_host => "any";
} ${sharedBlocks}`;
    const { promises, diagnostics } = evaluate(policy);
    expect(promises).toEqual([]);
    expect(brief(diagnostics)).toContain("warning POLICY_OUTCOME_UNKNOWN 5:1");
  });
});

describe("defaults", () => {
  test("set a variable that is undefined or matches if_match_regex", () => {
    const text =
      'vars: "a" string => ""; "b" string => "b"; defaults: "a" string => "A", if_match_regex => ""; "b" string => "B", if_match_regex => "x"; "c" string => "C"; reports: "$(a) $(b) $(c)";';
    expect(reportsOf(text)).toEqual(["A b C"]);
  });
});

describe("a self-referential variable", () => {
  test("resolves if another promise gives it an initial value", () => {
    const text =
      'vars: "l" slist => { "a" }; "l" slist => { @(l), "b" }; "s" string => "x"; "s" string => "$(s)y"; reports: "$(s) $(l)";';
    expect(reportsOf(text)).toEqual(["xy a", "xy b"]);
  });
});

test("$(this.handle) is the promise's handle, or else derived from its position", () => {
  expect(reportsOf('reports: "$(this.handle)" handle => "h";\n"$(this.handle)";')).toEqual(["h", "promise_p_cf_3"]);
});

test("an array or container key may contain spaces", () => {
  const text = `vars: "m[build host]" string => "4"; "d" data => '{ "a b": { "c": "5" } }'; reports: "$(m[build host]) $(d[a b][c])";`;
  expect(reportsOf(text)).toEqual(["4 5"]);
});

test("an attribute inside @if may override one outside it", () => {
  const text =
    'bundle agent main { guest_environments: "g" environment_host => "any", environment_resources => r; }\nbody environment_resources r {\nenv_cpus => "1";\n@if minimum_version(3.12)\nenv_cpus => "2";\n@endif\n}';
  const { promises, diagnostics } = evaluate(text);
  expect(diagnostics).toEqual([]);
  expect(promises).toMatchObject([{ resources: { cpus: 2 } }]);
});
