import type { Message } from "@berth/claims";
import { expect, it } from "vitest";
import { isKnownTo } from "../../src/schemas/message-rules.ts";
import { messageSchema } from "../../src/schemas/message-schema.ts";
import { protocolFeatures } from "../../src/transport/protocol-names.ts";

const message: Message = { kind: "extending", fleet: "f", cfg: 1, hosts: [{ host: "h1", inc: 1, remainingMs: 2_500 }] };

it("announces extended leases only to releases that accept the message", () => {
  expect(messageSchema.parse(message)).toEqual(message);
  expect(isKnownTo({ can: (feature) => protocolFeatures.includes(feature) }, message)).toBe(true);
  expect(isKnownTo({ can: (feature) => feature !== "extended-leases" }, message)).toBe(false);
});
