import { expect, test } from "vitest";
import { keptText } from "../../src/policy/settled-disks.ts";

const details = { settled_disks: { vda: "/pool/a" }, left_disks: [{ target: "vdb", source: "/old/b" }] };

test.each([
  ["vda", "/old/a", /^disk vda stays on \/pool\/a/],
  ["vda", "/pool/a", /^$/],
  ["vdb", "/old/b", /^disk vdb stays detached/],
  ["vdb", "/pool/b", /^$/],
  ["vdc", "/old/b", /^$/],
])("a preview does not announce a disk that the guest has left: %s on %s", (target, source, text) => {
  expect(keptText({ part: `disk ${target}`, newSource: { target, source } }, details) ?? "").toMatch(text);
});
