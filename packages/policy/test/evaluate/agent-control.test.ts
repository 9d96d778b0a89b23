import { describe, expect, test } from "vitest";
import { errorCodes, evaluate } from "../evaluation-support.ts";

const controlled = (control: string, host = "any", action = "") =>
  evaluate(`body agent control\n{\n${control}\n}
    bundle agent main\n{\nguest_environments:\n"g" environment_host => "${host}"${action};\n}\nbody action now { action_policy => "fix"; }`);

describe("body agent control", () => {
  test("defines addclasses for use in environment_host", () => {
    const { promises, classes } = controlled('addclasses => { "rack-7", "extra" };', "rack_7.extra");
    expect(promises).toMatchObject([{ hostHolds: true }]);
    expect([...classes]).toEqual(expect.arrayContaining(["rack_7", "extra"]));
  });

  test("defines addclasses only if their guard is true", () => {
    expect(controlled('no_such_class:: addclasses => { "extra" };', "extra").promises).toMatchObject([
      { hostHolds: false },
    ]);
  });

  test.each(["true", "yes", "on"])(
    "makes every promise warn-only with dryrun => %s, regardless of its action",
    (word) => {
      const { promises } = controlled(`dryrun => "${word}";`, "any", ", action => now");
      expect(promises.map(({ action }) => action.policy)).toEqual(["warn"]);
    },
  );

  test("enforces promises when dryrun is false", () => {
    expect(controlled('dryrun => "false";').promises.map(({ action }) => action.policy)).toEqual(["fix"]);
  });
});

describe("unimplemented attributes that would affect guests", () => {
  test.each([
    ["domain", 'body common control { domain => "corp.example"; bundlesequence => { "main" }; }'],
    ["persistence", 'bundle agent other { classes: "c" expression => "any", persistence => "10"; }'],
  ])("warns that %s is not handled", (name, block) => {
    const { diagnostics } = evaluate(`${block}\nbundle agent main { reports: "r"; }`);
    expect(diagnostics).toMatchObject([
      { severity: "warning", code: "POLICY_NOT_HANDLED", message: expect.stringContaining(`${name} is not handled`) },
    ]);
  });
});

test("reports a contradiction between two promises for one guest with different mode tags", () => {
  const guest = (meta: string) => `"g" environment_host => "any"${meta};`;
  const both = (...metas: string[]) =>
    errorCodes(evaluate(`bundle agent main\n{\nguest_environments:\n${metas.map(guest).join("\n")}\n}`));
  expect(both(', meta => { "mode=gossip" }', "")).toEqual(["GUEST_CONTRADICTION"]);
  expect(both(', meta => { "a", "mode=gossip" }', ', meta => { "mode=gossip", "a" }')).toEqual([]);
});
