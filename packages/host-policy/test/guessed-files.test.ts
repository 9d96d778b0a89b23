import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { expect, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { refuseGuessedFiles } from "../src/guessed-files.ts";

const policy = `bundle agent main { # größer
  vars: hypervisor_kvm:: "names" data => readjson("$(this.promise_dirname)/guests.json");
  guest_environments: "$(names)" environment_host => "any";
}`;

function checkPolicy(entryEncoding: BufferEncoding, dataEncoding: BufferEncoding) {
  const stateDir = testDirectory();
  const entry = join(stateDir, "promises.cf");
  writeFileSync(entry, policy, entryEncoding);
  writeFileSync(join(stateDir, "guests.json"), '["läden"]', dataEncoding);
  return refuseGuessedFiles({ ...defaultConfig, embedded: true, stateDir, policyPath: entry });
}

test("an upgrade accepts a policy in UTF-8", async () => {
  await expect(checkPolicy("utf8", "utf8")).resolves.toBeUndefined();
});

test("an upgrade is refused if a data file of the policy is in Windows-1252", async () => {
  await expect(checkPolicy("utf8", "latin1")).rejects.toThrow(/guests\.json: .*UTF-8/);
});

test("the refusal also names the files that such a policy reads", async () => {
  await expect(checkPolicy("latin1", "latin1")).rejects.toThrow(/promises\.cf: .*\n.*guests\.json: /);
});
