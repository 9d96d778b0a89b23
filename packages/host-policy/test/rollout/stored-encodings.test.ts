import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { loadPolicy } from "../../src/policy-load.ts";
import { packPolicy } from "../../src/rollout/policy-bundle.ts";
import { unpackDocument } from "../../src/rollout/policy-history.ts";
import { withUnpacked } from "../../src/rollout/unpacked-check.ts";

const policy = `bundle agent main {
  vars: "names" data => readjson("$(this.promise_dirname)/guests.json");
  guest_environments: "$(names)" environment_host => "any"; "größer" environment_host => "any";
}`;
const names = '["läden"]\r\n';
const ansi = (text: string) => Buffer.from(text, "latin1");
const utf16 = (text: string) => Buffer.from(text, "utf16le");

// Release 0.5.0 accepted UTF-16 and byte order marks in data files only.
test.each([
  ["Windows-1252", ansi(policy), ansi(names)],
  ["UTF-8 with a byte order mark", policy, `\uFEFF${names}`],
  ["Windows-1252 after the mark of UTF-8", policy, ansi(`\xef\xbb\xbf${names}`)],
  ["UTF-16", policy, utf16(`\uFEFF${names}`)],
  ["big-endian UTF-16", policy, utf16(`\uFEFF${names}`).swap16()],
  ["UTF-16 without a byte order mark", policy, utf16(names)],
  ["big-endian UTF-16 without one", policy, utf16(names).swap16()],
])("a stored policy with files in %s keeps the names of its guests", async (_name, entryBytes, dataBytes) => {
  const stateDir = testDirectory();
  const [entry, data] = [join(stateDir, "promises.cf"), join(stateDir, "guests.json")];
  writeFileSync(entry, entryBytes);
  writeFileSync(data, dataBytes);
  const content = { ...packPolicy(entry, [data]), entry: "promises.cf" };
  const config = { ...defaultConfig, stateDir };
  const guestsOf = async (path: string) =>
    (await loadPolicy({ files: [path], config })).promises.map(({ name }) => name);
  expect(await guestsOf(await unpackDocument(stateDir, content))).toEqual(["läden", "größer"]);
  expect(await withUnpacked(content, config, guestsOf)).toEqual(["läden", "größer"]);
});
