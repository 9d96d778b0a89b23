import fc from "fast-check";
import { expect, test } from "vitest";
import {
  decodeSlot,
  decodeSubject,
  encodeSlot,
  encodeSubject,
  isAnnouncement,
  maintenanceSteps,
  slotRegister,
} from "../../src/formats/orders.ts";
import { decodeRegister, emptyRegister, encodeRegister } from "../../src/formats/registers.ts";
import { count, host, name, seeded } from "./arbitraries.ts";

test("the subject of an order survives encoding", () => {
  const subject = fc.oneof(
    fc.record({ kind: fc.constantFrom("host", "restart", "power-off"), name: host }),
    fc.record({ kind: fc.constant("guest" as const), name }),
  );
  fc.assert(
    fc.property(subject, (about) => {
      expect(decodeSubject(encodeSubject(about))).toEqual(about);
    }),
    seeded,
  );
});

test.each([
  ["500fbbe", "fleet", { kind: "fleet" }],
  ["500fbbe", "host/h1", { kind: "host", name: "h1" }],
  ["500fbbe", "guest/db (restart)", { kind: "guest", name: "db (restart)" }],
  ["e1c7737", "host/h1 (restart)", { kind: "restart", name: "h1" }],
  ["b746111", "host/h1 powers off (restart)", { kind: "power-off", name: "h1" }],
  ["b746111", "host/* shutdown v1 (restart)", { kind: "fleet-shutdown" }],
  ["b746111", "host/* power-off v1 (restart)", { kind: "fleet-power-off" }],
] as const)("reads what %s wrote as %j, and writes the same text", (_release, text, about) => {
  expect([decodeSubject(text), encodeSubject(about)]).toEqual([about, text]);
});

test("an announcement of a later release holds nothing, and keeps its text", () => {
  const about = decodeSubject("host/* shutdown v2 (restart)");
  expect([isAnnouncement(about), encodeSubject(about)]).toEqual([true, "host/* shutdown v2 (restart)"]);
});

test("the maintenance slot survives encoding into its register", () => {
  const slots = fc.record({
    host,
    run: count,
    step: fc.constantFrom(...maintenanceSteps),
    dueAtMs: count,
    reason: name,
  });
  fc.assert(
    fc.property(slots, (slot) => {
      const { stop } = decodeRegister(slotRegister, encodeRegister({ ...emptyRegister, stop: encodeSlot(slot, 1) }));
      expect(stop && decodeSlot(stop)).toEqual(slot);
    }),
    seeded,
  );
});

test("reads the maintenance slot that b746111 wrote, and writes the same order", () => {
  const order = { guest: "maintenance/", serial: 3, by: "v1 h1 7 rebooting 900 new kernel" };
  const slot = { host: "h1", run: 7, step: "rebooting", dueAtMs: 900, reason: "new kernel" } as const;
  expect([decodeSlot(order), encodeSlot(slot, 3)]).toEqual([slot, order]);
});

test("a malformed maintenance slot counts as taken", () => {
  fc.assert(
    fc.property(fc.string(), (by) => decodeSlot({ guest: slotRegister, serial: 1, by }).step === "failed"),
    seeded,
  );
});
