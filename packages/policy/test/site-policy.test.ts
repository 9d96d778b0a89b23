/** The expected results were observed with cf-agent 3.21.0, except for Berth's own warnings. */
import { describe, expect, test } from "vitest";
import { evaluate } from "./evaluation-support.ts";

const here = 'environment_host => "any"';
const main = (promises: string, more = "") => evaluate(`bundle agent main { ${promises} }\n${more}`);
const warnings = ({ diagnostics }: ReturnType<typeof evaluate>) =>
  diagnostics.filter(({ severity }) => severity !== "info").map(({ code }) => code);

describe("bodies", () => {
  test("in the namespace bodydefault apply to guests that name no body", () => {
    const { promises } = main(
      `guest_environments: "a" ${here}; "b" ${here}, environment_resources => own;`,
      `body environment_resources own { env_cpus => "1"; } body file control { namespace => "bodydefault"; }
       body environment_resources guest_environments_environment_resources { env_cpus => "3"; }`,
    );
    expect(promises.map(({ resources }) => resources.cpus)).toEqual([3, 1]);
  });

  const size = 'body environment_resources size { env_cpus => "1"; large:: env_cpus => "8"; }';

  test("see the classes of their own namespace", () => {
    const site = `body file control { namespace => "site"; } bundle common c { classes: "large" expression => "any"; } ${size}`;
    const { promises } = main(`guest_environments: "a" ${here}, environment_resources => site:size;`, site);
    expect(promises).toMatchObject([{ resources: { cpus: 8 } }]);
  });

  test("do not see the classes of the calling bundle, which causes a warning", () => {
    const result = main(
      `classes: "large" expression => "any"; guest_environments: "a" ${here}, environment_resources => size;`,
      size,
    );
    expect(result.promises).toMatchObject([{ resources: { cpus: 1 } }]);
    expect(warnings(result)).toEqual(["POLICY_CLASS_OF_BUNDLE"]);
  });
});

test("a condition that is true only in an early pass creates a guest, but never deletes one or causes a contradiction", () => {
  const result = main(`classes: "late" expression => "early"; "early" expression => "any"; guest_environments:
    !late:: "made" ${here}; "spared" ${here}, environment_state => "delete"; "both" ${here};
    late:: "both" ${here}, environment_state => "down";`);
  expect(result.promises.map(({ name, state }) => `${name} ${state}`)).toEqual(["both down", "made create"]);
  expect(warnings(result)).toEqual(["POLICY_CONDITION_PASSES", "POLICY_CONDITION_PASSES"]);
});

test.each([
  ["abortclasses", ["before fix", "within warn", "after warn"]],
  ["abortbundleclasses", ["before fix", "after fix"]],
])("%s prevents changes to the guests that cf-agent would not reach", (attribute, expected) => {
  const bundle = (name: string, first = "") =>
    `bundle agent ${name} { ${first} guest_environments: "${name}" ${here}; }`;
  const bundles = [bundle("before"), bundle("within", 'classes: "frozen" expression => "any";'), bundle("after")];
  const { promises } = main(
    'methods: "before"; "within"; "after";',
    `body agent control { ${attribute} => { "fro.*" }; } ${bundles.join("\n")}`,
  );
  expect(promises.map(({ name, action }) => `${name} ${action.policy}`)).toEqual(expected);
});

describe("uncertain values", () => {
  const command = 'commands: "/bin/prepare" handle => "prepare", classes => done;';
  const rest = `body classes done { promise_repaired => { "web_done" }; } bundle agent guests { guest_environments: "g" ${here}; } bundle agent other { reports: "r"; }`;
  const reported = (first: string, second: string) =>
    main(`${first}\n${second}`, rest)
      .diagnostics.filter(({ code }) => code === "POLICY_OUTCOME_UNKNOWN")
      .map(({ position }) => position.line);

  test.each([
    ["a class derived from an outcome", `${command} classes: "ready" and => { "linux", "web_done" };`, 'if => "ready"'],
    [
      "a variable derived from an outcome",
      `${command} vars: "v" string => ifelse("web_done", "a", "b");`,
      'if => strcmp($(v), "a")',
    ],
    ["an outcome class with a computed name", `${command} vars: "n" string => "web";`, 'if => "$(n)_done"'],
    ["the handle of an unhandled promise", command, 'depends_on => { "prepare" }'],
    ["a module", 'commands: "/bin/roles" module => "true";', 'if => "role_web"'],
    [
      "a command that is not allowed",
      'classes: "up" expression => returnszero("/bin/true", "noshell");',
      'unless => "up"',
    ],
    ["an address that needs DNS", 'vars: "a" string => host2ip("db");', 'if => isvariable("a")'],
    ["select_class", 'classes: "half" select_class => { "odd", "even" };', 'if => "odd"'],
  ])("warns at guest promises and bundle calls that depend on %s", (_, first, condition) => {
    expect(reported(first, `guest_environments: "a" ${here}, ${condition};\n"b" ${here};`)).toEqual([2]);
    expect(reported(first, `methods: "guests" ${condition};\n"other" ${condition};`)).toEqual([2]);
  });
});

test("def.json can use host-specific data but does not override it", () => {
  const files = {
    "/var/lib/berth/data/host_specific.json":
      '{ "vars": { "rack": "r1", "default:def.size": "own" }, "classes": { "big": {} } }',
    "/policy/def.json":
      '{ "classes": { "roomy": ["data:big::"] }, "augments": ["/policy/$(data:variables.rack).json"] }',
    "/policy/r1.json": '{ "vars": { "size": "common", "cpus[web]": "4" } }',
  };
  expect(evaluate('bundle agent main { reports: roomy:: "$(def.size) $(def.cpus[web])"; }', files).reports).toEqual([
    "own 4",
  ]);
});

test("a file's inputs are loaded and pre-evaluated before the next file", () => {
  const files = {
    "/policy/a.cf": 'body file control { inputs => { "roles.cf" }; }',
    "/policy/roles.cf": 'bundle common roles { classes: "live" expression => "any"; }',
    "/policy/b.cf": 'bundle common b { classes: "lab" not => "live"; }',
  };
  const text =
    'body file control { inputs => { "a.cf", "b.cf" }; } bundle agent main { reports: live:: "live"; lab:: "lab"; }';
  expect(evaluate(text, files).reports).toEqual(["live"]);
});

test("a report with printfile prints the first lines of the file", () => {
  const text =
    'bundle agent main { reports: "r" printfile => p; } body printfile p { file_to_print => "/f"; number_of_lines => "2"; }';
  expect(evaluate(text, { "/f": "a\r\nb\r\nc\r\n" }).reports).toEqual(["r", "a", "b"]);
});

test.each([
  ["nothing", "", []],
  ["the bundlesequence", 'big:: bundlesequence => { "main" };', ["POLICY_OUTCOME_UNKNOWN"]],
])("a disallowed command in a library causes a warning only through its dependents: %s", (_, more, expected) => {
  const files = {
    "/policy/lib.cf": 'bundle common lib { classes: "big" expression => returnszero("/bin/true", "noshell"); }',
  };
  const control = `body common control { inputs => { "lib.cf" }; bundlesequence => { "lib", "main" }; ${more} }`;
  expect(warnings(evaluate(`${control} bundle agent main { reports: "r"; }`, files))).toEqual(expected);
});

test.each([
  ['readfile("/f")', "web\r", "web", []],
  ['readfile("/f")', "init\0--quiet", "init", []],
  ['readfile("/f")', "web\r\ndb", "web\r\ndb", ["POLICY_LINE_ENDS"]],
  ['join("+", readstringlist("/f", "#[^\\n]*", "\\s+", 9, 99))', "# all\rweb\rdb\r", "web+db", []],
])("%s on a file containing %j returns %j", (call, text, report, reported) => {
  const result = evaluate(`bundle agent main { reports: "$(with)" with => ${call}; }`, { "/f": text });
  expect([result.reports, warnings(result)]).toEqual([[report], reported]);
});
