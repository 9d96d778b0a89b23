import { describe, expect, test } from "vitest";
import { errorCodes, evaluate } from "../evaluation-support.ts";

const guests = `guest_environments: "$(site.rows[$(site.at)][name])" environment_host => "any", comment => "$(site.rows[$(site.at)][note])";`;
const withInventory = (main: string, inventory: string) =>
  evaluate(
    `bundle common site { vars: "rows" data => readjson("/inventory.json"); "at" slist => getindices(rows); }
     bundle agent main { ${main} }
     bundle agent one(name) { guest_environments: "$(name)" environment_host => "any"; }`,
    { "/inventory.json": inventory },
  );

describe("an inventory that cannot be parsed", () => {
  test.each([
    ["truncated", guests, '[{"name": "web1", "no'],
    ["empty", guests, ""],
    ["behind a bundle call", 'methods: "m" usebundle => one("$(site.rows[$(site.at)][name])");', "[{"],
  ])("is an error if guests depend on it: %s", (_what, main, inventory) => {
    const evaluation = withInventory(main, inventory);
    expect(errorCodes(evaluation)).toEqual(["POLICY_INVALID_JSON"]);
    expect(evaluation.diagnostics.find(({ severity }) => severity === "error")?.message).toContain("/inventory.json");
  });

  test("is only a warning if no guest depends on it", () => {
    const evaluation = withInventory(
      'guest_environments: "web1" environment_host => "any"; reports: "$(site.at)";',
      "[{",
    );
    expect(errorCodes(evaluation)).toEqual([]);
    expect(evaluation.promises.map(({ name }) => name)).toEqual(["web1"]);
  });
});

test("reports a row that is skipped for a null field, and promises the other rows", () => {
  const { promises, diagnostics } = withInventory(
    guests,
    '[{"name": "web1", "note": null}, {"name": "db1", "note": ""}]',
  );
  expect(promises.map(({ name }) => name)).toEqual(["db1"]);
  expect(diagnostics).toMatchObject([
    { severity: "warning", code: "POLICY_NULL_FIELD", message: expect.stringContaining("rows[0][note]") },
  ]);
});
