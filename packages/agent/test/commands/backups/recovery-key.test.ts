import { writeFileSync } from "node:fs";
import type { MemberDocument } from "@berth/p2p/member-document";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../../test/support/test-directory.ts";
import { newRecoveryKey, readRecoveryKey } from "../../../src/commands/backups/recovery-key.ts";

const key = newRecoveryKey({ fleet: "my-shop", fleetKey: "a-b_c+d/e=", rotations: [] } as unknown as MemberDocument);

function read(change: (text: string) => string) {
  const file = `${testDirectory()}/key`;
  writeFileSync(file, change(JSON.stringify(key)));
  return readRecoveryKey(file);
}

test.each<[string, (text: string) => string]>([
  ["line breaks", (text) => text.replace(/.{40}/g, "$&\r\n")],
  ["the marks of a quoted mail", (text) => text.replace(/.{1,40}/g, "> $&\n")],
  ["English quotation marks", (text) => text.replace(/"(.*?)"/g, "“$1”")],
  ["German quotation marks", (text) => text.replace(/"(.*?)"/g, "„$1“")],
  ["no-break and zero-width spaces", (text) => `${text.replace(/.{50}/g, "$&\u200b")}\u00a0`],
  ["dashes for hyphens", (text) => text.replaceAll("-", "–")],
])("a recovery key with %s is read", (_, change) => {
  expect(read(change)).toEqual(key);
});

test("a recovery key with a wrong character is refused", () => {
  const wrong = `${key.privateKey.slice(0, 9)}${key.privateKey[9] === "A" ? "B" : "A"}${key.privateKey.slice(10)}`;
  expect(() => read((text) => text.replace(key.privateKey, wrong))).toThrow("is damaged");
});
