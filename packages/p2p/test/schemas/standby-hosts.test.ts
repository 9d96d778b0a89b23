import { expect, test } from "vitest";
import { readableBy } from "../../src/schemas/message-rules.ts";

test("a voter names the hosts under a standby only to peers that accept the field", () => {
  const known = { kind: "extending", fleet: "f", cfg: 1, hosts: [{ host: "h1", inc: 1, remainingMs: 2_500 }] } as const;
  const message = { ...known, standbys: ["h1"] };
  expect(readableBy({ can: () => true }, message)).toEqual(message);
  expect(readableBy({ can: (feature) => feature !== "standby-hosts" }, message)).toEqual(known);
});
