import { expect, it } from "vitest";
import { Digests } from "./digest.ts";

const tree = {
  "test/fleet/plain.test.ts": 'import "../support/host.ts";',
  "test/fleet/manual.test.ts": 'replay("README.md");',
  "test/support/host.ts": 'import "./deep/disk.ts";',
  "test/support/deep/disk.ts": "",
};

function digestOf(test: string, changes = {}): string {
  const files = new Map(Object.entries({ ...tree, ...changes }));
  return new Digests(files, (path) => files.get(path) ?? "").ofTest(`test/fleet/${test}.test.ts`);
}

it.each([
  ["packages/agent/src/daemon/agent.ts", ["plain", "manual"]],
  ["deploy/set-up.sh", ["plain", "manual"]],
  ["package-lock.json", ["plain", "manual"]],
  ["test/fleet/plain.test.ts", ["plain"]],
  ["test/support/deep/disk.ts", ["plain"]],
  ["test/support/spawned.ts", ["plain"]],
  ["README.md", ["manual"]],
  ["test/durations.tsv", []],
])("a change of %s discards the results of %j", (path, discarded) => {
  expect(["plain", "manual"].filter((test) => digestOf(test) !== digestOf(test, { [path]: "new" }))).toEqual(discarded);
});
