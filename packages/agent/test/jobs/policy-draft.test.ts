import { ownFiles } from "@berth/host-policy/rollout/policy-bundle";
import { expect, test } from "vitest";
import { PolicyDraft } from "../../src/jobs/policy-edits/policy-draft.ts";

const text = `bundle common site { classes: "rack1" expression => "any"; }
bundle agent main { classes: "web" expression => "any"; "db" expression => "any", scope => "namespace"; }`;

test.each([
  ["rack1.web", "web"],
  ["rack1|db", undefined],
  ["webserver", undefined],
])("of the host class %s, a clone in another bundle would miss %s", (hostClass, local) => {
  const draft = new PolicyDraft(ownFiles, { sources: new Map([["a.cf", text]]) } as never);
  expect(draft.localHostClass({ hostClass, bundle: "main", position: { file: "a.cf" } } as never)).toBe(local);
});
