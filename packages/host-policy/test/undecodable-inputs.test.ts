import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { expect, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { readHostFacts } from "../src/host-facts/host-facts.ts";
import { evaluateFiles } from "../src/policy-evaluation.ts";
import { createPolicyWorld } from "../src/policy-world.ts";

function errorsOf(promise: string, content: Buffer | undefined) {
  const stateDir = testDirectory();
  const [policyPath, input] = [join(stateDir, "promises.cf"), join(stateDir, "input.json")];
  writeFileSync(policyPath, `bundle agent main { ${promise.replace("FILE", `"${input}"`)}; }`);
  if (content !== undefined) writeFileSync(input, content);
  const [config, facts] = [{ ...defaultConfig, stateDir, policyPath }, readHostFacts(stateDir, { hypervisors: [] })];
  const { diagnostics } = evaluateFiles({ files: [], config }, facts, createPolicyWorld());
  return diagnostics.filter(({ severity }) => severity === "error").map(({ message }) => message);
}

test.each([
  'classes: "c" expression => regline("db", FILE)',
  'classes: "c" expression => read_module_protocol(FILE)',
  'vars: "v" int => countlinesmatching("db", FILE)',
  'vars: "v" string => readfile(FILE)',
  'vars: "v" data => readdata(FILE, "auto")',
  'vars: "v" slist => readstringlist(FILE, "#.*", ",", 9, 99)',
])("%s fails the policy if the file is in Windows-1252, but not if it is missing", (promise) => {
  expect(errorsOf(promise, Buffer.from('["läden"]', "latin1"))).toEqual([expect.stringMatching(/input\.json.*UTF-8/)]);
  expect(errorsOf(promise, undefined)).toEqual([]);
});
