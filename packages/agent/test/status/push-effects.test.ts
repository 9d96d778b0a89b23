import type { GuestPromise } from "@berth/model";
import { expect, it } from "vitest";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { oneHost } from "../../../../test/support/snapshot-builder.ts";
import { decodeSnapshot, encodeSnapshot } from "../../src/api/snapshot-wire.ts";
import { pushEffects } from "../../src/status/views/push-effects.ts";

const snapshot = oneHost();
const [login, meta] = [{ user: "ann", keys: [], password: "$6$salt$hash" }, ["cloud_password=$6$salt$hash"]];
const xml = "<domain><devices><graphics type='vnc' passwd='salt'/></devices></domain>";
const position = { file: "site.cf", line: 1, column: 1 };
const promise = guestPromise("web1", { login, meta, resources: { spec: { xml, position } } });
const redacted = decodeSnapshot(encodeSnapshot({ policy: { ...snapshot.policy, promises: [promise] } })).policy
  .promises;

it.each([
  ["hides", redacted],
  ["shows", [promise]],
])("a preview that has only the agent's policy finds no change in a secret that the agent %s", (_, current) => {
  const changesTo = (next: GuestPromise) =>
    pushEffects({
      self: "h1",
      current,
      before: new Map(),
      next: new Map([["h1", { promises: [next], guarded: [] }]]),
      guests: [{ name: promise.name, host: "h1", state: "running", promised: "running", protected: true }],
      placement: { hosts: [], guests: [] },
    }).filter(({ effect }) => effect === "change");
  expect(JSON.stringify(redacted)).not.toContain("salt");
  expect(changesTo(promise)).toEqual([]);
  expect(changesTo({ ...promise, resources: { ...promise.resources, cpus: 77 } })).toHaveLength(1);
});
