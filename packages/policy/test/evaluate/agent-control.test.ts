import { describe, expect, test } from "vitest";
import { errorCodes, evaluate } from "../evaluation-support.ts";

/** One guest under a `body agent control`. */
const controlled = (control: string, host = "any", action = "") =>
  evaluate(`body agent control\n{\n${control}\n}
    bundle agent main\n{\nguest_environments:\n"g" environment_host => "${host}"${action};\n}\nbody action now { action_policy => "fix"; }`);

describe("body agent control", () => {
  test("adds classes, in which a guest's host may be named", () => {
    const { promises, classes } = controlled('addclasses => { "rack-7", "extra" };', "rack_7.extra");
    expect(promises).toMatchObject([{ hostHolds: true }]);
    expect([...classes]).toEqual(expect.arrayContaining(["rack_7", "extra"]));
  });

  test("adds classes only where its guard holds", () => {
    expect(controlled('no_such_class:: addclasses => { "extra" };', "extra").promises).toMatchObject([
      { hostHolds: false },
    ]);
  });

  test.each(["true", "yes", "on"])(
    "that asks for a dry run, %s, has every promise warn only, whatever its action says",
    (word) => {
      const { promises } = controlled(`dryrun => "${word}";`, "any", ", action => now");
      expect(promises.map(({ action }) => action.policy)).toEqual(["warn"]);
    },
  );

  test("that asks for no dry run lets promises be kept", () => {
    expect(controlled('dryrun => "false";').promises.map(({ action }) => action.policy)).toEqual(["fix"]);
  });
});

describe("what would change guests and is not done is told", () => {
  test.each([
    ["domain", 'body common control { domain => "corp.example"; bundlesequence => { "main" }; }'],
    ["persistence", 'bundle agent other { classes: "c" expression => "any", persistence => "10"; }'],
  ])("%s", (name, block) => {
    const { diagnostics } = evaluate(`${block}\nbundle agent main { reports: "r"; }`);
    expect(diagnostics).toMatchObject([
      { severity: "warning", code: "POLICY_NOT_HANDLED", message: expect.stringContaining(`${name} is not handled`) },
    ]);
  });
});

test("two promises about one guest that protect it differently contradict each other", () => {
  const guest = (meta: string) => `"g" environment_host => "any"${meta};`;
  const both = (...metas: string[]) =>
    errorCodes(evaluate(`bundle agent main\n{\nguest_environments:\n${metas.map(guest).join("\n")}\n}`));
  expect(both(', meta => { "mode=gossip" }', "")).toEqual(["GUEST_CONTRADICTION"]);
  expect(both(', meta => { "a", "mode=gossip" }', ', meta => { "mode=gossip", "a" }')).toEqual([]);
});
