import fc from "fast-check";
import { expect, test } from "vitest";
import { decodeGuestAdvert, encodeGuestAdvert } from "../../src/formats/guest-adverts.ts";
import {
  decodeOwned,
  decodeRegister,
  decodeReleased,
  encodeOwned,
  encodeRegister,
  encodeReleased,
} from "../../src/formats/registers.ts";
import { decodeRunId, encodeRunId, namedRun, noRun } from "../../src/formats/run-id.ts";
import { count, host, name, optional, seeded } from "./arbitraries.ts";

const runName = fc.tuple(host, count, count).map((parts) => parts.join("/"));
const note = fc.oneof(
  fc.constant({ kind: "crashing" as const }),
  fc.record({ kind: fc.constant("lost-store" as const), host }),
);
const head = fc.oneof(
  runName.map(namedRun),
  optional(note).map((note) => ({ ...noRun, note })),
);
const run = fc
  .tuple(
    head,
    fc.array(fc.record({ host, inc: count }), { maxLength: 3 }),
    optional(fc.record({ epoch: count, serial: count, host })),
    optional(host),
  )
  .map(([head, unfenced, version, pin]) => ({ ...head, unfenced, version, pin }));
const stop = fc.record(
  { guest: fc.constant("g"), serial: count, by: name, remainingMs: fc.nat() },
  { requiredKeys: ["guest", "serial", "by"] },
);
const unknown = optional(
  fc.array(
    name.map((text) => `?${text}@0`),
    { minLength: 1, maxLength: 2 },
  ),
);
const claim = fc.record(
  { owner: fc.option(host), inc: count, epoch: count, run, stop: optional(stop), unknown, next: host },
  { requiredKeys: ["owner", "inc", "epoch", "run"] },
);

test("a register's value survives encoding, with the parts that this release does not know", () => {
  const resource = fc.record({ owner: host, inc: count, epoch: count, run: runName.map(namedRun), heldBy: name });
  fc.assert(
    fc.property(fc.oneof(claim, resource), (value) => {
      expect(decodeRegister("g", encodeRegister(value))).toEqual(value);
    }),
    seeded,
  );
});

test("a guest's advert survives encoding", () => {
  const domain = {
    kind: "guest",
    guest: "g",
    uuid: "u",
    promised: true,
    mode: "quorum",
    startedAtMs: 5,
    state: "off",
    classMatch: true,
  } as const;
  fc.assert(
    fc.property(claim, optional(fc.constantFrom("waits", "booting")), (value, stage) => {
      const report = { ...domain, ...value, stage };
      expect(decodeGuestAdvert(encodeGuestAdvert(report))).toEqual(report);
    }),
    seeded,
  );
});

test("a stored claim and a stored release survive encoding, with the fields of a later release", () => {
  fc.assert(
    fc.property(run, (run) => {
      const owned = { inc: 1, epoch: 2, run, by: "quorum", later: 7 } as const;
      const released = { inc: 1, epoch: 2, next: "h2", handover: run, later: 7 };
      expect(decodeOwned("g", encodeOwned(owned))).toEqual(owned);
      expect(decodeReleased("g", encodeReleased(released))).toEqual(released);
    }),
    seeded,
  );
});

const named = namedRun("h1/7/1");
const unfenced = [{ host: "h2", inc: 3 }];
const version = { epoch: 4, serial: 5, host: "h1.example.org" };
const order = { guest: "g", serial: 1_800_000_000_000, by: "ann.b@example" };

test.each([
  ["26da7e0", "", { run: noRun }],
  ["26da7e0", "h1/7/1", { run: named }],
  ["500fbbe", "h1/7/1\th2@3", { run: { ...named, unfenced } }],
  ["500fbbe", "h1/7/1\nweb 1", { run: named, heldBy: "web 1" }],
  ["500fbbe", "crashing", { run: { ...noRun, note: { kind: "crashing" } } }],
  ["500fbbe", "h1/7/1\twaits", { run: named, stage: "waits" }],
  ["e1c7737", "h1/7/1\th2@3\t#4.5.h1.example.org@0", { run: { ...named, unfenced, version } }],
  ["e1c7737", "lost store on h2\th2@3", { run: { name: "", note: { kind: "lost-store", host: "h2" }, unfenced } }],
  [
    "b746111",
    "\t#4.5.h1.example.org@0\t!1.1800000000000..ann.b@example@0",
    { run: { ...noRun, version }, stop: order },
  ],
  [
    "b746111",
    "h1/7/1\t!1.1800000000000.0.ann.b@example@0\tbooting",
    { run: named, stop: { ...order, remainingMs: 0 }, stage: "booting" },
  ],
  ["0.5.0", "h1/7/1\t~leaving-1@0", { run: named, isLeaving: true }],
])("reads what %s wrote as %j, and writes the same text", (_release, text, value) => {
  expect(decodeRunId("g", text)).toEqual(value);
  expect(encodeRunId(decodeRunId("g", text))).toBe(text);
});

test("any text keeps the owner, and any part that begins like a stop counts as one", () => {
  const garbage = fc.string({ unit: fc.constantFrom(..."!#@01.x\t"), maxLength: 20 });
  fc.assert(
    fc.property(garbage, garbage, (before, after) => {
      const value = decodeRegister("g", { owner: "h1", inc: 1, epoch: 1, runId: `${before}\t!${after}` });
      for (const read of [value, decodeRegister("g", encodeRegister(value))]) {
        expect(read.owner).toBe("h1");
        expect(read.stop ?? read.unreadableStop).toBeDefined();
      }
    }),
    seeded,
  );
});

test("a stop with less than a millisecond left is still in force", () => {
  expect(encodeRunId({ run: noRun, stop: { guest: "g", serial: 9, by: "ann", remainingMs: 0.2 } })).toBe(
    "\t!1.9.1.ann@0",
  );
});

test("an operator's name adds no part, and is cut between characters", () => {
  const written = encodeRunId({ run: named, stop: { ...order, by: "a\tb\nc😀😀" } }, 8);
  expect(decodeRunId("g", written)).toEqual({ run: named, stop: { ...order, by: "a b c😀 " } });
});

test.each([
  [489, "an"],
  [491, ""],
  [492, undefined],
])("a run's name of %i characters and a stop stay within 512", (length, by) => {
  const written = encodeRunId({ run: namedRun("r".repeat(length)), stop: order });
  expect(decodeRunId("g", written).stop?.by).toBe(by);
  expect(written.length).toBeLessThanOrEqual(512);
});
