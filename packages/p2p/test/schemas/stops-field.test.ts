import type { Message } from "@berth/claims";
import { expect, it } from "vitest";
import { readableBy } from "../../src/schemas/message-rules.ts";

it("omits stop orders from a message for a release that would reject them", () => {
  const older: Message = { kind: "seal-reply", fleet: "f", cfg: 1, life: 1, voter: "v", sealed: true };
  const message = { ...older, stops: [{ guest: "web1", serial: 1, by: "ann" }] };
  expect(readableBy({ can: (feature) => feature === "holds" }, message)).toStrictEqual(older);
  expect(readableBy({ can: (feature) => feature === "guest-power" }, message)).toBe(message);
});

it("tells only a release that accepts the field that a voter withholds leases", () => {
  const older: Message = {
    kind: "hold-reply",
    fleet: "f",
    cfg: 1,
    life: 1,
    voter: "v",
    attempt: 1,
    granted: true,
    orders: [],
  };
  const message: Message = { ...older, withholdsLeases: true, stops: [] };
  expect(readableBy({ can: (feature) => feature === "holds" }, message)).toStrictEqual(older);
  expect(readableBy({ can: () => true }, message)).toBe(message);
});
