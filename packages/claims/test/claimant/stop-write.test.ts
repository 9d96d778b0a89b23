import { describe, expect, it } from "vitest";
import { Outbox } from "../../src/base/outbox.ts";
import { stopToWrite } from "../../src/claimant/stop-write.ts";
import type { StopOrder } from "../../src/formats/hold-messages.ts";
import { StopOrders } from "../../src/hold/stop-orders.ts";
import { productionRules as rules } from "../../src/testing.ts";

const now = { bootMs: 0, monoMs: 0 };
const order = (serial: number): StopOrder => ({ guest: "db", serial, by: "ann" });

function written(intent: object, register: object, known: readonly StopOrder[] = []) {
  const stops = new StopOrders({ outbox: new Outbox({ rules }) }, [], now);
  stops.merge(known, now);
  return stopToWrite({ rules, stops } as never, { guest: "db", intent, best: { value: register } } as never, now);
}

describe("an order that this release cannot read", () => {
  const register = { owner: "h1", unreadableStop: { version: 9 } };

  it.each([{ kind: "claim" }, { kind: "refresh", precedesStart: true }])(
    "becomes a stop before a start (%o)",
    (intent) => {
      const { stop, unreadableStop } = written(intent, register, [{ ...order(7), remainingMs: 0 }]);
      expect([stop, unreadableStop]).toEqual([{ ...order(8), by: expect.stringContaining("cannot read") }, undefined]);
    },
  );

  it.each([{ kind: "claim", ticket: "t" }, { kind: "refresh" }, { kind: "release" }])("ends no run (%o)", (intent) => {
    expect(written(intent, register)).toEqual({ stop: undefined, unreadableStop: register.unreadableStop });
  });

  it("is replaced by an operator's command", () => {
    expect(written({ kind: "stop", order: order(3) }, register)).toEqual({ stop: order(3), unreadableStop: undefined });
  });
});

describe("a guest that has shut itself down", () => {
  const release = { kind: "release", stoppedItself: true };

  it("is stopped by its release, under a serial above every known one", () => {
    const { stop } = written(release, { owner: "h1" }, [{ ...order(7), guest: "web" }]);
    expect(stop).toEqual({ guest: "db", by: "the guest itself", serial: 8 });
  });

  it("is not stopped again by a repeated release", () => {
    const lifted = { ...order(7), remainingMs: 0 };
    expect(written(release, { owner: null, stop: lifted }).stop).toEqual(lifted);
  });
});
